/* The tally server on libtirpc: ./server [--no-cache]. docs/toolkit/porting.md shows how to build it. */
#include <arpa/inet.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "tally.h"

/* The dispatch function that rpcgen -m generates. */
void tally_1(struct svc_req *request, SVCXPRT *transport);

static int total;

int *tally_add_1_svc(int *amount, struct svc_req *request)
{
    total += *amount;
    return &total;
}

int *tally_total_1_svc(void *args, struct svc_req *request)
{
    return &total;
}

identity *tally_whoami_1_svc(void *args, struct svc_req *request)
{
    static identity result;
    if (request->rq_cred.oa_flavor != AUTH_SYS) {
        svcerr_weakauth(request->rq_xprt);
        return NULL;
    }
    const struct authunix_parms *credential = request->rq_clntcred;
    result.uid = credential->aup_uid;
    result.gid = credential->aup_gid;
    return &result;
}

int *tally_slow_add_1_svc(slow_add_args *args, struct svc_req *request)
{
    puts("slow call started");
    poll(NULL, 0, args->delay_ms);
    total += args->amount;
    return &total;
}

void *tally_post_1_svc(int *amount, struct svc_req *request)
{
    total += *amount;
    return NULL;
}

static _Noreturn void fail(const char *action)
{
    fprintf(stderr, "server: cannot %s\n", action);
    exit(1);
}

/* Opens a socket on a free port of 127.0.0.1. */
static int loopback_socket(int type)
{
    struct sockaddr_in address = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    int fd = socket(AF_INET, type, 0);
    if (fd < 0 || bind(fd, (struct sockaddr *)&address, sizeof address) != 0)
        fail("open a socket");
    if (type == SOCK_STREAM && listen(fd, SOMAXCONN) != 0)
        fail("listen");
    return fd;
}

int main(int argc, char **argv)
{
    int use_cache = argc < 2 || strcmp(argv[1], "--no-cache") != 0;
    setlinebuf(stdout);
    signal(SIGPIPE, SIG_IGN);

    SVCXPRT *tcp = svc_vc_create(loopback_socket(SOCK_STREAM), 0, 0);
    SVCXPRT *udp = svc_dg_create(loopback_socket(SOCK_DGRAM), 0, 0);
    if (tcp == NULL || udp == NULL)
        fail("create the transports");
    if (use_cache && !svc_dg_enablecache(udp, 1024))
        fail("enable the duplicate request cache");

    rpcb_unset(TALLY, TALLY_V1, NULL);
    if (!svc_reg(tcp, TALLY, TALLY_V1, tally_1, getnetconfigent("tcp"))
        || !svc_reg(udp, TALLY, TALLY_V1, tally_1, getnetconfigent("udp")))
        fail("register with rpcbind");
    puts("ready");
    svc_run();
    return 1;
}
