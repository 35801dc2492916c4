/*
 * udp-server: a counter over UDP, on stock rpcgen and libtirpc.
 *
 *     udp-server address
 *
 * It listens on a port of the address that the system chooses, and prints it. It keeps libtirpc's own duplicate-request
 * cache, which is off unless a server asks for it.
 */
#include <arpa/inet.h>
#include <rpc/rpc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "counter.h"

enum { CACHED_REPLIES = 64 };

/* In the output of rpcgen -m. */
void counter_program_1(struct svc_req *request, SVCXPRT *transport);

void *counter_null_1_svc(void *unused, struct svc_req *request)
{
    static char nothing;

    (void)unused;
    (void)request;
    return &nothing;
}

count_res *counter_add_1_svc(count_args *args, struct svc_req *request)
{
    static char filler[8000];
    static count_res res = { .filler.filler_val = filler };

    (void)request;
    res.total += args->add;
    res.filler.filler_len = args->fill;
    return &res;
}

static int bind_socket(const char *address)
{
    struct sockaddr_in v4 = { .sin_family = AF_INET };
    struct sockaddr_in6 v6 = { .sin6_family = AF_INET6 };
    int is_v4 = inet_pton(AF_INET, address, &v4.sin_addr) == 1;
    struct sockaddr *own = is_v4 ? (struct sockaddr *)&v4 : (struct sockaddr *)&v6;
    socklen_t length = is_v4 ? sizeof v4 : sizeof v6;
    int fd = socket(own->sa_family, SOCK_DGRAM, 0);

    if ((!is_v4 && inet_pton(AF_INET6, address, &v6.sin6_addr) != 1) || fd < 0 || bind(fd, own, length) < 0
        || getsockname(fd, own, &length) < 0) {
        perror("udp-server");
        exit(EXIT_FAILURE);
    }
    printf("%d\n", ntohs(is_v4 ? v4.sin_port : v6.sin6_port));
    fflush(stdout);
    return fd;
}

int main(int argc, char **argv)
{
    SVCXPRT *transport = svc_dg_create(bind_socket(argc > 1 ? argv[1] : "127.0.0.1"), 0, 0);

    /* Without a netconfig, svc_reg tells only this process, not rpcbind. */
    if (transport == NULL || !svc_dg_enablecache(transport, CACHED_REPLIES)
        || !svc_reg(transport, COUNTER_PROGRAM, COUNTER_V1, counter_program_1, NULL)) {
        fprintf(stderr, "udp-server: cannot serve\n");
        return EXIT_FAILURE;
    }
    svc_run();
    return EXIT_FAILURE;
}
