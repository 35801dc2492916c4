/*
 * A server and a client of examples/calculator/calc.x that find each other through rpcbind, on stock rpcgen and libtirpc.
 *
 *     bound-calc server NETTYPE          registers as libtirpc does, on all transports of a type, such as netpath or tcp
 *     bound-calc old-server              registers as Sun RPC did: TCP and UDP, over IPv4, with the port mapper
 *     bound-calc client HOST NETTYPE     finds it with clnt_create, and says what 40 and 2 are
 *     bound-calc old-client PROTOCOL     asks the port mapper of this machine, and says the port, or 0
 *
 * A server says "ready" when it is registered, and takes that back on SIGTERM.
 */
#include <arpa/inet.h>
#include <netinet/in.h>
#include <rpc/pmap_clnt.h>
#include <rpc/pmap_prot.h>
#include <rpc/rpc.h>
#include <rpc/svc_soc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "calc.h"

/* In the output of rpcgen -m. */
void calc_1(struct svc_req *request, SVCXPRT *transport);

calc_result *calc_add_1_svc(calc_args *args, struct svc_req *request)
{
    static calc_result result;

    (void)request;
    result.ok = TRUE;
    result.calc_result_u.value = args->left + args->right;
    return &result;
}

calc_result *calc_divide_1_svc(calc_args *args, struct svc_req *request)
{
    return calc_add_1_svc(args, request);
}

static void stop(int signal)
{
    (void)signal;
    svc_unreg(CALC, CALC_V1);
    _exit(EXIT_SUCCESS);
}

static int serve(void)
{
    signal(SIGTERM, stop);
    puts("ready");
    fflush(stdout);
    svc_run();
    return EXIT_FAILURE;
}

static int server(const char *nettype)
{
    if (svc_create(calc_1, CALC, CALC_V1, nettype) == 0) {
        fprintf(stderr, "svc_create failed for %s\n", nettype);
        return EXIT_FAILURE;
    }
    return serve();
}

static int old_server(void)
{
    SVCXPRT *udp = svcudp_create(RPC_ANYSOCK);
    SVCXPRT *tcp = svctcp_create(RPC_ANYSOCK, 0, 0);

    if (udp == NULL || tcp == NULL || !svc_register(udp, CALC, CALC_V1, calc_1, IPPROTO_UDP)
        || !svc_register(tcp, CALC, CALC_V1, calc_1, IPPROTO_TCP)) {
        fputs("svc_register failed\n", stderr);
        return EXIT_FAILURE;
    }
    return serve();
}

static int client(const char *host, const char *nettype)
{
    CLIENT *rpc = clnt_create(host, CALC, CALC_V1, nettype);

    if (rpc == NULL) {
        clnt_pcreateerror("bound-calc");
        return EXIT_FAILURE;
    }
    calc_args args = { .left = 40, .right = 2 };
    calc_result *result = calc_add_1(&args, rpc);

    if (result == NULL) {
        clnt_perror(rpc, "bound-calc");
        return EXIT_FAILURE;
    }
    printf("%d\n", result->calc_result_u.value);
    clnt_destroy(rpc);
    return EXIT_SUCCESS;
}

static int old_client(const char *protocol)
{
    struct sockaddr_in here = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    unsigned port = pmap_getport(&here, CALC, CALC_V1, strcmp(protocol, "udp") == 0 ? IPPROTO_UDP : IPPROTO_TCP);

    printf("%u\n", port);
    return EXIT_SUCCESS;
}

int main(int argc, char **argv)
{
    if (argc == 3 && strcmp(argv[1], "server") == 0)
        return server(argv[2]);
    if (argc == 2 && strcmp(argv[1], "old-server") == 0)
        return old_server();
    if (argc == 4 && strcmp(argv[1], "client") == 0)
        return client(argv[2], argv[3]);
    if (argc == 3 && strcmp(argv[1], "old-client") == 0)
        return old_client(argv[2]);
    fputs("usage: bound-calc server NETTYPE | old-server | client HOST NETTYPE | old-client PROTOCOL\n", stderr);
    return EXIT_FAILURE;
}
