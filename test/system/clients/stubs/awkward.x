/* Names that mean something else in Python or Go, and types that these do not take as they are. */

/* He said """x""" and \N "end" */
const list = 1; const _u = 2; const read_a = 3; const Const = "a\0\377é"; const init = 1;
enum e { name = 1, value = 2, _x_ = 3, None = 4, __y = 5, mro = 6, bit_length = 7, str = 8, to_bytes = 9, numerator = 10, str_ = 11 };
enum f { name = 1, from = 2, from_ = 3 };
typedef a *a;
typedef c b; typedef b c<>;
struct z { z none[0]; void; };
struct empty { void; };
struct l { l *next; };
struct none { int self; string str<>; opaque bytes<>; int list<>; float r<>; bool item_r; a aa; };
typedef opaque big[1000000];
union u switch (bool b) { case TRUE: big x; case FALSE: quadruple q; };
union v switch (f k) { case from: void; default: void; };
union w switch (unsigned char k) { case 1: short s<>; case 2: short *p; case 3: u inner[2]; };
typedef bool yes; union y switch (yes k) { case TRUE: a x; default: b z; };
struct arrs { int aB<>; string a_b<>; e A_b<>; };
program p {
    version timeout {
        void RPC(int timeout, int w, int ctx, int type) = 1;
        string __init__(string) = 2;
        short q(short *x, string item_q<>) = 3;
        void _rpc(void) = 4;
        empty e2(void) = 5;
    } = 1;
} = 0xffffffff;
program p2 { version v2 { void only(void) = 0; } = 1; } = 3;
/* A carriage returnends no comment. */
const item_n = 5; struct counted { int n<item_n>; };
