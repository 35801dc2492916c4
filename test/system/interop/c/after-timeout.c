/*
 * A client of examples/porting/tally.x that keeps using its TCP handle after a timeout. It prints the status of the slow
 * call, the status of the next call, and the total.
 *
 * Usage: after-timeout HOST ping|denied|add
 */
#include <stdio.h>
#include <string.h>

#include "tally.h"

static enum clnt_stat call_next(CLIENT *client, const char *kind, struct timeval timeout)
{
    int amount = 0;
    int total;
    if (strcmp(kind, "add") == 0)
        return clnt_call(client, TALLY_ADD, (xdrproc_t)xdr_int, &amount, (xdrproc_t)xdr_int, &total, timeout);
    rpcproc_t procedure = strcmp(kind, "ping") == 0 ? NULLPROC : TALLY_WHOAMI;
    return clnt_call(client, procedure, (xdrproc_t)xdr_void, NULL, (xdrproc_t)xdr_void, NULL, timeout);
}

int main(int argc, char **argv)
{
    CLIENT *client = argc == 3 ? clnt_create(argv[1], TALLY, TALLY_V1, "tcp") : NULL;
    if (client == NULL)
        return 2;

    struct timeval brief = { .tv_usec = 1000 };
    struct timeval patient = { .tv_sec = 10 };
    slow_add_args args = { .amount = 5, .delay_ms = 1000 };
    int slow_total;
    puts(clnt_sperrno(clnt_call(client, TALLY_SLOW_ADD, (xdrproc_t)xdr_slow_add_args, &args,
                                (xdrproc_t)xdr_int, &slow_total, brief)));
    puts(clnt_sperrno(call_next(client, argv[2], patient)));

    const int *total = tally_total_1(NULL, client);
    if (total == NULL) {
        clnt_perror(client, "total");
        return 1;
    }
    printf("%d\n", *total);
    return 0;
}
