/* stock.x: what stock rpcgen takes and the RFCs do not have, to be compared with what C makes of it. */

#define MAXNAME 0x20
#define TWICE(x) not used
#define LIST(type, name) type name<>
#define PREFIXED(name) stock_ ## name
#define TEXT(words...) #words
#define EACH(of, ...) of(__VA_ARGS__, first); of(__VA_ARGS__, second)
%typedef quad_t longlong_t;
%typedef u_quad_t u_longlong_t;
%#define FROM_C (MAXNAME + 010) /* an expression */
%#define OF_CONSTANT (OCTAL << 2 | 1)
%#define WORDS "from C"

const OCTAL = 010;
const BY_NAME = OCTAL;
const LATER = LAST;
const LAST = -3;
const UNSIGNED = 0xFFFFFFFF;
const GREETING = "say\t'hi'\\n\101";
const OF_PROCEDURE = DO_ECHO;
const OF_LINE = __LINE__;
const ON_\
TWO_LINES = 1\
2;
const OF_WORDS = TEXT( MAXNAME,  as-written );

enum implied { A, B, C = 7, D, E = OCTAL, F, G = LATER, H, I };
enum more { J = D, K, L = 0x10, M, N = MAXNAME, O };

#ifdef RPC_HDR
enum conditional { IN_HEADER = 1 };
#else
enum conditional { IN_HEADER = 1 };
#endif
#if MAXNAME == 32 && !defined(MINNAME) && defined(linux) && __GNUC__ >= 3
const CHOSEN = 1;
#else
const CHOSEN = 2;
#endif

struct words {
    unsigned a; hyper int b; long c; short d; char e;
    unsigned long int f; unsigned char g; unsigned hyper int h; short int i; unsigned short j;
    u_int k; u_long l; u_char m; u_short n; quad_t o; u_quad_t p; longlong_t q; u_longlong_t r;
    int8_t s; uint8_t t; int16_t u; uint16_t v; int32_t w; uint32_t x; int64_t y; uint64_t z;
};
typedef struct words words;

union letter switch (char which) {
case 'a':
    struct words all;
case 'b': case 'c':
    void;
default:
    hyper other;
};

union truth switch (int which) {
case TRUE:
    enum implied yes;
case FALSE:
    void;
};

typedef struct node *list;
struct node { string name<MAXNAME>; opaque bytes[OCTAL]; char letters<3>; list next; };

struct from_c { netobj object; des_block key; string name<MAXNETNAMELEN>; };

union wide switch (hyper which) {
case -5000000000:
    int below;
case OCTAL:
    void;
default:
    hyper other;
};

struct PREFIXED(lists) { EACH(LIST, int); };
union PREFIXED(union) switch (unsigned hyper which) {
case 0xF000000000000000:
    PREFIXED(lists) lists;
case 1:
    void;
};

%/* To C, what is in here is not there.
struct twice { int a; };
%#define OF_COMMENT 1
%*/
struct twice { hyper b; };

const PROGRAM_NUMBER = 0x20000099;

program STOCK {
    version STOCK_ONE {
        void
        DO_NOTHING() = 0;
        string DO_ECHO(string) = OCTAL;
        struct node DO_NODE(struct node) = MAXNAME;
    } = B;
} = PROGRAM_NUMBER;
