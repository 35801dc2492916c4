/*
 * dialect.x: what stock rpcgen and others take, and the RFCs do not have.
 */

%#include <sys/types.h>
%/* a comment for C */
%#define FROM_C 12              /* a constant of C */
%#define SUM ((FROM_C + \
                OCTAL) << 1)
%#define GREETING "hello"
%#define FUNCTION(a, b) (a)
%#define _HIDDEN 3
%#define EMPTY

/* A macro that is used as a bound. */
#define MAXNAME 0x20            // behind it
#define HALF (MAXNAME / 2)
#define number unsigned int
#define VERSION 2

#ifdef RPC_HDR
const IN_HEADER = 1;
#elif defined(RPC_XDR)
const IN_CODECS = 1;
#else
const NOWHERE = 1;
#endif

/* Constants. */
const OCTAL = 010;
const BY_NAME = OCTAL;
const LATER = LAST;             // which stands below
const LAST = -3;
const QUOTED = "a \"quoted\"\ttext";
const APOSTROPHE = "it's";
const WIDE = 0x1FFFFFFFFFFFFFFFFFFFF;

enum implied { A, B, C = 7, D, E = OCTAL, F, };
enum again {
    G = D,                      // of another enum
    %#define BETWEEN 5
    H,
    I = 'x'
};

// Names of C, and types with more than one word.
struct words {
    unsigned a; hyper int b; long c; short d; char e; bool_t f;
    unsigned long int g; unsigned char h; unsigned hyper int i; long long j; short int k;
    u_int l; u_long m; u_char n; u_short o; quad_t p; u_quad_t q; int32_t r; uint64_t s; longlong_t t;
};

#include "included.x"

struct later {
    struct later *next;
    included_head texts;
    struct words w;
    enum implied i;
    number numbers<MAXNAME>;
    string half<HALF>;
    opaque fixed[FROM_C];
    chain links;
    int summed[SUM];
    netobj object;
    des_block keys<MAXNETNAMELEN>;
};
typedef struct later later;

struct *chain { chain next; };

union letter switch (char which) {
case 'a':
    int a;
case 'b': case '\n':
    void;
default:
    later *others;
};

union truth switch (int which) {
case TRUE:
    int yes;
case FALSE:
    void;
};

namespace outer::inner {
    enum implied { A, B };
    struct named { implied own; ::implied other; };
    union chosen switch (::implied which) {
    case A:             /* of ::implied, for that is what it switches on */
        int a;
    case ::implied::D:
        named d;
    };
}

union qualified switch (outer::inner::implied which) {
case outer::inner::A:
    outer::inner::named a;
case outer::inner::implied::B:
    void;
};

const PROGRAM_NUMBER = 0x20000099;

program DIALECT {
    version ONE {
        void
        NOTHING() = 0;

        string ECHO(string) = FROM_C;
        int ADD(int left, int right) = MAXNAME;
        void SEND(later *list, string what<HALF>, int) = D;
        bool NAMED(struct words which) = 9;
        bool_t TRUTH(char, uint64_t) = 10;
        unsigned short SHORTER(char) = 11;
    } = VERSION;
} = PROGRAM_NUMBER;
