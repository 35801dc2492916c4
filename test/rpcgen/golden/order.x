/* order.x: each definition stands before those that it needs. */

program ORDER_PROG {
    version ORDER_V1 {
        answer ORDER_GET(question) = 1;
    } = 1;
} = 0x20000004;

typedef words question;
typedef word words<COUNT>;
typedef int word;

union answer switch (discriminant kind) {
case SMALL:
    opaque data<COUNT>;
case LARGE:
    details more;
};

typedef kind discriminant;

struct details {
    question asked;
    detail *first;
};

struct detail {
    kind what[COUNT];
    detail *next;
};

enum kind { SMALL = COUNT, LARGE = 7 };

const COUNT = 2;
