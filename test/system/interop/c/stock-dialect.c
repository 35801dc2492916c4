/* What C makes of test/rpcgen/golden/stock.x: its numbers and texts, and the bytes of some values. */
#include <rpc/rpc.h>
#include <stdio.h>
#include <string.h>

#include "stock.h"

#define NUMBER(name) printf("number %s %lld\n", #name, (long long)(name));
#define TEXT(name) print_bytes("text", #name, (const unsigned char *)(name), strlen(name));

static void print_bytes(const char *kind, const char *name, const unsigned char *bytes, size_t length)
{
    printf("%s %s ", kind, name);
    for (size_t i = 0; i < length; i++) printf("%02x", bytes[i]);
    printf("\n");
}

static void print_encoded(const char *name, xdrproc_t routine, void *value)
{
    char buffer[4096];
    XDR xdr;
    xdrmem_create(&xdr, buffer, sizeof buffer, XDR_ENCODE);
    if (!routine(&xdr, value, 0)) {
        printf("failed %s\n", name);
        return;
    }
    print_bytes("value", name, (unsigned char *)buffer, xdr_getpos(&xdr));
}

static void print_names(void)
{
#include "names.h"
}

int main(void)
{
    words all = {
        .a = 4000000000u, .b = -5000000000, .c = -3, .d = -4, .e = -5, .f = 4000000006u, .g = 207,
        .h = 18000000000000000008u, .i = -9, .j = 60010, .k = 4000000011u, .l = 4000000012u, .m = 213,
        .n = 60014, .o = -15, .p = 18000000000000000016u, .q = -17, .r = 18000000000000000018u, .s = -19,
        .t = 220, .u = -21, .v = 60022, .w = -23, .x = 4000000024u, .y = -25, .z = 18000000000000000026u,
    };
    letter a = { .which = 'a', .letter_u.all = all };
    letter b = { .which = 'b' };
    letter z = { .which = 'z', .letter_u.other = -1 };
    truth yes = { .which = TRUE, .truth_u.yes = H };
    truth no = { .which = FALSE };
    char letters[] = { 'x', -1 };
    node last = { .name = "last", .letters = { 0, NULL }, .next = NULL };
    node first = { .name = "", .letters = { 2, letters }, .next = &last };
    memcpy(last.bytes, "bytes of", sizeof last.bytes);
    memcpy(first.bytes, "12345678", sizeof first.bytes);
    list none = NULL;
    list two = &first;
    from_c c = { .object = { 3, "abc" }, .key = { .c = "secret!" }, .name = "unix.0@host" };
    wide below = { .which = -5000000000, .wide_u.below = -6 };
    wide nothing = { .which = 8 };
    wide other = { .which = 5000000000, .wide_u.other = -7 };
    int numbers[] = { 1, -2, 3 };
    stock_union lists = { .which = 0xF000000000000000, .stock_union_u.lists = { { 1, numbers }, { 2, numbers + 1 } } };
    twice outside = { .b = -8 };
    char *text = "a string as an argument";

    print_names();
    print_encoded("words", (xdrproc_t)xdr_words, &all);
    print_encoded("letter_a", (xdrproc_t)xdr_letter, &a);
    print_encoded("letter_b", (xdrproc_t)xdr_letter, &b);
    print_encoded("letter_z", (xdrproc_t)xdr_letter, &z);
    print_encoded("truth_yes", (xdrproc_t)xdr_truth, &yes);
    print_encoded("truth_no", (xdrproc_t)xdr_truth, &no);
    print_encoded("list_none", (xdrproc_t)xdr_list, &none);
    print_encoded("list_two", (xdrproc_t)xdr_list, &two);
    print_encoded("from_c", (xdrproc_t)xdr_from_c, &c);
    print_encoded("wide_below", (xdrproc_t)xdr_wide, &below);
    print_encoded("wide_nothing", (xdrproc_t)xdr_wide, &nothing);
    print_encoded("wide_other", (xdrproc_t)xdr_wide, &other);
    print_encoded("lists", (xdrproc_t)xdr_stock_union, &lists);
    print_encoded("outside", (xdrproc_t)xdr_twice, &outside);
    print_encoded("echo", (xdrproc_t)xdr_wrapstring, &text);
    return 0;
}
