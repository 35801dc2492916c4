/* Types that have a shortcut in Python, arrays of numbers, and types that contain both. */
const NAME_MAX = 6;
typedef opaque blob<9>;
typedef unsigned hyper serial;

struct numbers { int a; unsigned b; hyper c; serial d; float e; double f; };
struct ends_in_number { blob key; string name<NAME_MAX>; serial revision; int count; };
struct ends_in_bytes { int id; serial revision; string name<>; blob data; };
struct arrays { int a<3>; unsigned b[2]; hyper c<>; serial d<>; float e<>; double f[1]; };

enum kind { EMPTY = 0, FULL = 1 };
union content switch (kind which) { case EMPTY: void; case FULL: ends_in_bytes full; };
struct page { ends_in_number items<3>; content body; numbers *extra; opaque id[3]; bool more; };
