/* The tally client on libtirpc: ./client HOST tcp|udp COMMAND. docs/toolkit/porting.md shows how to build it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "tally.h"

static CLIENT *client;

static _Noreturn void usage(void)
{
    fputs("usage: client HOST tcp|udp COMMAND\n"
          "commands: add AMOUNT, whoami sys|none, slow-add AMOUNT DELAY_MS TIMEOUT_MS, batch COUNT\n", stderr);
    exit(2);
}

static _Noreturn void fail(void)
{
    clnt_perror(client, "client");
    exit(1);
}

static void print_total(const int *total)
{
    if (total == NULL)
        fail();
    printf("%d\n", *total);
}

static void add(int amount)
{
    print_total(tally_add_1(&amount, client));
}

static void whoami(int use_auth_sys)
{
    if (use_auth_sys)
        client->cl_auth = authunix_create_default();
    const identity *caller = tally_whoami_1(NULL, client);
    if (caller == NULL)
        fail();
    printf("uid %u, gid %u\n", caller->uid, caller->gid);
}

static void slow_add(int amount, int delay_ms, int timeout_ms)
{
    slow_add_args args = { .amount = amount, .delay_ms = delay_ms };
    struct timeval timeout = { .tv_sec = timeout_ms / 1000, .tv_usec = timeout_ms % 1000 * 1000 };
    clnt_control(client, CLSET_TIMEOUT, &timeout);
    print_total(tally_slow_add_1(&args, client));
}

static void batch(int count)
{
    struct timeval no_wait = { 0, 0 };
    for (int amount = 1; amount <= count; amount++) {
        if (clnt_call(client, TALLY_POST, (xdrproc_t)xdr_int, &amount, NULL, NULL, no_wait) != RPC_SUCCESS)
            fail();
    }
    print_total(tally_total_1(NULL, client));
}

int main(int argc, char **argv)
{
    if (argc < 5)
        usage();
    const char *host = argv[1];
    const char *protocol = argv[2];
    const char *command = argv[3];

    client = clnt_create(host, TALLY, TALLY_V1, protocol);
    if (client == NULL) {
        clnt_pcreateerror("client");
        return 1;
    }
    struct timeval retry = { .tv_usec = 500000 };
    if (strcmp(protocol, "udp") == 0)
        clnt_control(client, CLSET_RETRY_TIMEOUT, &retry);

    if (strcmp(command, "add") == 0 && argc == 5)
        add(atoi(argv[4]));
    else if (strcmp(command, "whoami") == 0 && argc == 5)
        whoami(strcmp(argv[4], "sys") == 0);
    else if (strcmp(command, "slow-add") == 0 && argc == 7)
        slow_add(atoi(argv[4]), atoi(argv[5]), atoi(argv[6]));
    else if (strcmp(command, "batch") == 0 && argc == 5)
        batch(atoi(argv[4]));
    else
        usage();
    auth_destroy(client->cl_auth);
    clnt_destroy(client);
    return 0;
}
