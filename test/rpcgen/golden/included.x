/* included.x: what importing.x imports and dialect.x has a copy of. */

#define INCLUDED_MAX 16

const INCLUDED_MIN = 1;

enum included_kind { INCLUDED_ONE, INCLUDED_MANY };

/* A list of texts. */
struct included_list {
    string text<INCLUDED_MAX>;
    included_list *next;
};

typedef included_list *included_head;
