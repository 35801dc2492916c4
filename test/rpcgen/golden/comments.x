/**********************************************
 * comments.x: where comments go.             *
 * ------------------------------------------ *
 *                                            *
 *     indented = stays(indented);            *
 **********************************************/

/* This one stands alone, and belongs to nothing. */

/* Before a constant. */
const BEFORE = 1;
const BEHIND = 2;       /* behind a constant */
const LONG = 3;         /* behind a constant, going on
                         * in a second line */
const BELOW = 4;        /* behind a constant, */
                        /* and going on below */
const NONE = 5;
/* Before, */
/* in two pieces. */
const BOTH = 6;         /* and behind */

% /* passed through to C, so no comment */

/* An enum. */
enum color {            /* Behind its brace. */
    RED = 1,            /* behind the comma */
    GREEN = 2           /* before the comma */,
    /* on the line before */
    BLUE = 3            /* behind the last one */
};                      /* Behind it all. */

/* A struct. */
struct point {
    /* on the line before */
    int x;
    /*
     * In a block
     * of lines.
     */
    int y;              /* and behind */

    /* parted by a blank line */

    int z;
};

/* A union. */
union shape switch (color which) {
/* before a case */
case RED:
    void;
case GREEN:             /* behind a case */
    /* before a declaration */
    point corner;       /* behind a declaration */
default:
    /* of the default arm */
    string text<>;
};

/* A typedef, with a comment that is too long for one line of code, so that it has to be wrapped where it is put at last. */
typedef opaque blob<BEHIND>;

typedef struct node *list;      /* behind a typedef */
struct node { int a; /* inside a line */ int b; list next; };

/* A program. */
program COMMENTS_PROG {
    /* A version. */
    version COMMENTS_V1 {
        /* Before a procedure. */
        void COMMENTS_NULL(void) = 0;
        int COMMENTS_ADD(int) = 1;      /* behind a procedure */
    } = 1;                              /* Behind a version. */
} = 0x20000001;                         /* Behind a program. */

/* The end, which belongs to nothing. */
