/*
 * Exchanges values with the tests, through the XDR routines that rpcgen makes of a .x file.
 *
 *     exchange make SEED          reads the name of a type a line; makes a random value of each
 *     exchange make SEED EXCESS   the same, but the outermost sequence with a bound is EXCESS longer than that
 *     exchange read               reads the name of a type, a space and hex digits a line; decodes each
 *
 * Prints a line for each: the bytes of the value in hex digits, a space, and the value as text; or "refused" when the
 * routine refuses to encode or to decode, or "trailing" when it leaves bytes over.
 */
#include <rpc/rpc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "exchange.h"

enum { ENCODED_MAX = 1 << 20 };

static const struct exchanged_type *find_type(const char *name)
{
    for (size_t i = 0; i < exchanged_types_count; i++)
        if (strcmp(exchanged_types[i].name, name) == 0)
            return &exchanged_types[i];
    fprintf(stderr, "exchange: no type %s\n", name);
    exit(EXIT_FAILURE);
}

static void answer(const struct exchanged_type *type, void *object)
{
    static char bytes[ENCODED_MAX];
    XDR xdrs;

    xdrmem_create(&xdrs, bytes, sizeof bytes, XDR_ENCODE);
    if (!type->routine(&xdrs, object)) {
        puts("refused");
        return;
    }
    for (u_int i = 0; i < xdr_getpos(&xdrs); i++)
        printf("%02x", (unsigned char)bytes[i]);
    putchar(' ');
    type->print(object);
    putchar('\n');
}

static void make(const char *name, int excess)
{
    const struct exchanged_type *type = find_type(name);
    void *object = allocate(1, type->size);

    next_excess = excess;
    type->make(object);
    answer(type, object);
    xdr_free(type->routine, object);
    free(object);
}

static int digit_value(char digit)
{
    return digit <= '9' ? digit - '0' : digit - 'a' + 10;
}

static u_int parse_hex(const char *digits, char *bytes)
{
    u_int length = 0;

    for (; length < ENCODED_MAX && digits[0] != '\0' && digits[1] != '\0'; digits += 2)
        bytes[length++] = (char)(digit_value(digits[0]) << 4 | digit_value(digits[1]));
    return length;
}

static void read_value(const char *name, const char *digits)
{
    static char bytes[ENCODED_MAX];
    const struct exchanged_type *type = find_type(name);
    u_int length = parse_hex(digits, bytes);
    void *object = allocate(1, type->size);
    XDR xdrs;

    xdrmem_create(&xdrs, bytes, length, XDR_DECODE);
    if (!type->routine(&xdrs, object))
        puts("refused");
    else if (xdr_getpos(&xdrs) != length)
        puts("trailing");
    else
        answer(type, object);
    xdr_free(type->routine, object);
    free(object);
}

int main(int argc, char **argv)
{
    int reads = argc == 2 && strcmp(argv[1], "read") == 0;
    char *line = NULL;
    size_t capacity = 0;

    if (!reads && !((argc == 3 || argc == 4) && strcmp(argv[1], "make") == 0)) {
        fprintf(stderr, "usage: exchange make SEED [EXCESS] | read\n");
        return EXIT_FAILURE;
    }
    if (!reads)
        seed_values(strtoull(argv[2], NULL, 10));
    while (getline(&line, &capacity, stdin) > 0) {
        line[strcspn(line, "\n")] = '\0';
        char *space = strchr(line, ' ');

        if (space != NULL)
            *space = '\0';
        if (reads)
            read_value(line, space == NULL ? "" : space + 1);
        else
            make(line, argc == 4 ? atoi(argv[3]) : -1);
    }
    free(line);
    return EXIT_SUCCESS;
}
