/*
 * udp-client: adds to a counter over UDP, with stock rpcgen and libtirpc.
 *
 *     udp-client address port add fill [add fill]...
 *
 * Prints the total after each. The address says whether it is IPv4, for which the client is made with clntudp_create, or
 * IPv6, with clnt_tli_create. With the address "broadcast", it adds the first number with clnt_broadcast, and ignores the port.
 */
#include <arpa/inet.h>
#include <netconfig.h>
#include <netdb.h>
#include <rpc/rpc.h>
#include <rpc/pmap_clnt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "counter.h"

/* Soon sent again: the tests lose datagrams. */
static struct timeval retry_after = { .tv_usec = 50000 };
static struct timeval call_timeout = { .tv_sec = 20 };

static CLIENT *client_v4(const char *address, int port)
{
    struct sockaddr_in server = { .sin_family = AF_INET, .sin_port = htons(port) };
    int fd = RPC_ANYSOCK;

    if (inet_pton(AF_INET, address, &server.sin_addr) != 1)
        return NULL;
    return clntudp_create(&server, COUNTER_PROGRAM, COUNTER_V1, retry_after, &fd);
}

static CLIENT *client_v6(const char *address, int port)
{
    struct sockaddr_in6 server = { 0 };
    struct netbuf netbuf = { .buf = &server, .len = sizeof server, .maxlen = sizeof server };
    struct netconfig *udp6 = getnetconfigent("udp6");
    struct addrinfo hints = { .ai_family = AF_INET6, .ai_flags = AI_NUMERICHOST };
    struct addrinfo *found;
    CLIENT *client;

    /* Unlike inet_pton, this reads the zone of a link-local address. */
    if (udp6 == NULL || getaddrinfo(address, NULL, &hints, &found) != 0)
        return NULL;
    memcpy(&server, found->ai_addr, sizeof server);
    server.sin6_port = htons(port);
    freeaddrinfo(found);
    client = clnt_tli_create(RPC_ANYFD, udp6, &netbuf, COUNTER_PROGRAM, COUNTER_V1, 0, 0);
    freenetconfigent(udp6);
    if (client != NULL)
        clnt_control(client, CLSET_RETRY_TIMEOUT, (char *)&retry_after);
    return client;
}

static bool_t print_first(caddr_t result, ...)
{
    count_res *res = (count_res *)result;

    printf("%d %u\n", res->total, res->filler.filler_len);
    return TRUE;
}

static int add_by_broadcast(int add)
{
    count_args args = { .add = add };
    count_res res = { 0 };
    enum clnt_stat status = clnt_broadcast(COUNTER_PROGRAM, COUNTER_V1, COUNTER_ADD, (xdrproc_t)xdr_count_args, &args,
                                           (xdrproc_t)xdr_count_res, &res, print_first);

    return status == RPC_SUCCESS ? EXIT_SUCCESS : EXIT_FAILURE;
}

int main(int argc, char **argv)
{
    if (argc < 5 || argc % 2 == 0) {
        fprintf(stderr, "usage: udp-client address port add fill [add fill]...\n");
        return 2;
    }
    if (strcmp(argv[1], "broadcast") == 0)
        return add_by_broadcast(atoi(argv[3]));
    int port = atoi(argv[2]);
    CLIENT *client = strchr(argv[1], ':') == NULL ? client_v4(argv[1], port) : client_v6(argv[1], port);

    if (client == NULL) {
        clnt_pcreateerror("udp-client");
        return EXIT_FAILURE;
    }
    clnt_control(client, CLSET_TIMEOUT, (char *)&call_timeout);
    for (int i = 3; i < argc; i += 2) {
        count_args args = { .add = atoi(argv[i]), .fill = (u_int)atoi(argv[i + 1]) };
        count_res *res = counter_add_1(&args, client);

        if (res == NULL) {
            clnt_perror(client, "udp-client");
            return EXIT_FAILURE;
        }
        printf("%d %u\n", res->total, res->filler.filler_len);
        clnt_freeres(client, (xdrproc_t)xdr_count_res, (char *)res);
    }
    clnt_destroy(client);
    return EXIT_SUCCESS;
}
