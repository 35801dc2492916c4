/*
 * zoo.x: every type of RFC 4506 in every place where it may stand.
 */

const TWO = 2;
const THREE = 0x3;
const FOUR = 04;
const MINUS = -5;

enum color {
    RED = 2,
    GREEN = TWO_MORE,
    BLUE = -5
};
enum numbers { TWO_MORE = 4, ALSO_FOUR = TWO_MORE };

struct point { int x; int y; };

union shape switch (color which) {
case RED:
    void;
case GREEN:
case BLUE:
    point corner;
};

typedef int alias_int;
typedef color alias_color;
typedef point alias_point;
typedef shape alias_shape;
typedef alias_point alias_alias;
typedef opaque fixed_bytes[5];
typedef opaque bytes<THREE>;
typedef opaque any_bytes<>;
typedef string text<9>;
typedef string any_text<>;
typedef int fixed_ints[TWO];
typedef int ints<THREE>;
typedef point any_points<>;
typedef ints grid<TWO>;
typedef fixed_ints cube[TWO];
typedef point *maybe_point;
typedef maybe_point maybe_alias;
typedef enum { OFF = 0, ON = 1 } unnamed_switch;
typedef struct { int a; } unnamed_struct;
typedef union switch (bool yes) { case TRUE: int a; case FALSE: void; } unnamed_union;
typedef struct { int a; } unnamed_structs<2>;

struct plain {
    int a;
    unsigned int b;
    unsigned c;
    hyper d;
    unsigned hyper e;
    float f;
    double g;
    quadruple h;
    bool i;
    color j;
    struct point k;
    union shape l;
    alias_int m;
    alias_color n;
    alias_alias o;
    bytes p;
    text q;
    ints r;
    grid s;
    maybe_alias t;
    unnamed_switch u;
    unnamed_struct v;
    unnamed_union w;
    unnamed_structs x;
    cube y;
    nothing z[2];
};

/* The grammar allows it: no bytes at all. */
struct nothing { void; };

struct fixed {
    int a[3];
    unsigned int b[THREE];
    hyper c[2];
    unsigned hyper d[2];
    float e[2];
    double f[2];
    quadruple g[2];
    bool h[2];
    color i[2];
    point j[2];
    shape k[2];
    text l[2];
    grid m[2];
    maybe_point n[2];
    opaque o[0];
    opaque p[7];
    opaque q[FOUR];
    int r[0];
    opaque s[TWO_MORE];
};

struct bounded {
    int a<3>;
    unsigned int b<THREE>;
    hyper c<2>;
    unsigned hyper d<2>;
    float e<2>;
    double f<2>;
    quadruple g<2>;
    bool h<2>;
    color i<2>;
    point j<2>;
    shape k<2>;
    bytes l<2>;
    cube m<2>;
    maybe_point n<2>;
    opaque o<7>;
    string p<7>;
    int q<0>;
};

struct unbounded {
    int a<>;
    unsigned int b<>;
    hyper c<>;
    unsigned hyper d<>;
    float e<>;
    double f<>;
    quadruple g<>;
    bool h<>;
    color i<>;
    point j<>;
    shape k<>;
    fixed_bytes l<>;
    ints m<>;
    maybe_point n<>;
    opaque o<>;
    string p<>;
};

struct optional {
    int *a;
    unsigned int *b;
    hyper *c;
    unsigned hyper *d;
    float *e;
    double *f;
    quadruple *g;
    bool *h;
    color *i;
    point *j;
    shape *k;
    bytes *l;
    any_text *m;
    ints *n;
    cube *o;
    maybe_point *p;
};

struct inline_types {
    struct { int a; struct { int b; } deep; } one;
    enum { UP = 1, DOWN = 2 } two;
    union switch (unsigned int kind) {
    case 1:
        struct { int a<>; } many<2>;
    default:
        void;
    } three;
    struct { int a; } *four;
    enum { LEFT = 1, RIGHT = 2 } five[2];
};

union by_int switch (int tag) {
case 0:
    void;
case 1:
    int a;
case -2:
case THREE:
    hyper b;
case 4:
    float c[2];
case 5:
    double d<2>;
case 6:
    bool *e;
case 7:
    opaque f[3];
case 8:
    opaque g<3>;
case 9:
    string h<>;
case 10:
    point i;
case 11:
    shape j;
case 12:
    ints k;
case 13:
    struct { int a; } l;
case 14:
    quadruple m;
case 15:
    unsigned hyper n;
default:
    color o;
};

union by_uint switch (unsigned int tag) {
case 0xffffffff:
    int a;
case RED:
    int b<2>;
};

union by_uint_default switch (unsigned tag) {
case 1:
    int a<2>;
default:
    point b[2];
};

union by_bool switch (bool tag) {
case TRUE:
    int a;
case FALSE:
    void;
};

union by_bool_default switch (bool tag) {
case FALSE:
    int a;
default:
    string b<>;
};

union by_enum switch (color tag) {
case GREEN:
    int a;
};

union by_enum_default switch (alias_color tag) {
case GREEN:
    int a;
default:
    int b;
};

union by_enum_covered switch (numbers tag) {
case 4:
    int a;
default:
    int never;
};

union by_enum_void switch (color tag) {
case BLUE:
    int a;
default:
    void;
};

struct node {
    int value;
    opaque name<5>;
    node *next;
};

typedef struct entry *entries;
struct entry {
    text names<2>;
    entries rest;
};

struct tree {
    int value;
    tree *left;
    tree *right;
};

struct forest {
    forest *child;
    int value;
    forest *sibling;
};

typedef nest nest<2>;

/* The example of RFC 4506, section 4.19. */
union stringlist switch (bool opted) {
case TRUE:
    struct {
        string item<8>;
        stringlist next;
    } element;
case FALSE:
    void;
};

struct ping { pong *other; };
struct pong { ping others<2>; };

program ZOO_PROG {
    version ZOO_V1 {
        void ZOO_NULL(void) = 0;
        int ZOO_INT(int) = 1;
        unsigned int ZOO_UINT(unsigned int) = 2;
        hyper ZOO_HYPER(hyper) = 3;
        unsigned hyper ZOO_UHYPER(unsigned hyper) = 4;
        float ZOO_FLOAT(float) = 5;
        double ZOO_DOUBLE(double) = 6;
        quadruple ZOO_QUADRUPLE(quadruple) = 7;
        bool ZOO_BOOL(bool) = 8;
        color ZOO_ENUM(color) = 9;
        struct point ZOO_STRUCT(struct point) = 10;
        shape ZOO_UNION(shape) = 11;
        any_text ZOO_TYPEDEF(any_bytes) = 12;
        maybe_point ZOO_SEVERAL(int, hyper, point, ints, maybe_point) = 13;
        enum { YES = 1, NO = 2 } ZOO_INLINE(struct { int a; }) = 14;
    } = 1;
    version ZOO_V2 {
        void ZOO_NULL(void) = 0;
    } = 2;
} = 0x20000000;
