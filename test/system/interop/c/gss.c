/*
 * gss: adds one to a number, as a caller or a server that prove who they are by Kerberos, with libtirpc.
 *
 *     gss client PORT SERVICE PROTECTION NUMBER...    prints the answers; the protection is none, integrity or privacy
 *     gss server SERVICE                              prints its port, and how each call was protected
 *
 * The service is named as in nfs@localhost.
 */
#include <arpa/inet.h>
#include <rpc/rpc.h>
#include <rpc/rpcsec_gss.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PROGRAM = 0x20004753, VERSION = 1, ADD_ONE = 1 };

static char kerberos[] = "kerberos_v5";

static bool_t no_data(XDR *xdrs, ...)
{
    (void)xdrs;
    return TRUE;
}

static int fail(CLIENT *client, const char *what)
{
    if (client == NULL)
        clnt_pcreateerror(what);
    else
        clnt_perror(client, what);
    return EXIT_FAILURE;
}

static int call(int port, char *service, const char *protection, char **numbers)
{
    struct sockaddr_in server = {
        .sin_family = AF_INET,
        .sin_port = htons(port),
        .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
    };
    struct timeval timeout = { .tv_sec = 20 };
    rpc_gss_service_t level = strcmp(protection, "privacy") == 0     ? rpcsec_gss_svc_privacy
                              : strcmp(protection, "integrity") == 0 ? rpcsec_gss_svc_integrity
                                                                     : rpcsec_gss_svc_none;
    int fd = RPC_ANYSOCK;
    CLIENT *client = clnttcp_create(&server, PROGRAM, VERSION, &fd, 0, 0);

    if (client == NULL)
        return fail(client, "gss");
    client->cl_auth = rpc_gss_seccreate(client, service, kerberos, level, NULL, NULL, NULL);
    if (client->cl_auth == NULL) {
        fprintf(stderr, "gss: no security context\n");
        return EXIT_FAILURE;
    }
    for (; *numbers != NULL; numbers++) {
        int number = atoi(*numbers);
        enum clnt_stat status = clnt_call(client, ADD_ONE, (xdrproc_t)xdr_int, (char *)&number,
                                          (xdrproc_t)xdr_int, (char *)&number, timeout);

        if (status != RPC_SUCCESS)
            return fail(client, "gss");
        printf("%d\n", number);
    }
    auth_destroy(client->cl_auth);
    clnt_destroy(client);
    return EXIT_SUCCESS;
}

static void dispatch(struct svc_req *request, SVCXPRT *transport)
{
    rpc_gss_rawcred_t *raw = NULL;
    int number;

    if (request->rq_proc == NULLPROC) {
        svc_sendreply(transport, no_data, NULL);
        return;
    }
    if (request->rq_cred.oa_flavor != RPCSEC_GSS || !rpc_gss_getcred(request, &raw, NULL, NULL)) {
        svcerr_weakauth(transport);
        return;
    }
    if (!svc_getargs(transport, (xdrproc_t)xdr_int, (char *)&number)) {
        svcerr_decode(transport);
        return;
    }
    printf("service %d\n", (int)raw->service);
    fflush(stdout);
    number++;
    svc_sendreply(transport, (xdrproc_t)xdr_int, (char *)&number);
}

static int serve(char *service)
{
    SVCXPRT *transport = svctcp_create(RPC_ANYSOCK, 0, 0);

    if (transport == NULL || !svc_register(transport, PROGRAM, VERSION, dispatch, 0) ||
        !rpc_gss_set_svc_name(service, kerberos, 0, PROGRAM, VERSION)) {
        fprintf(stderr, "gss: cannot serve\n");
        return EXIT_FAILURE;
    }
    printf("%d\n", transport->xp_port);
    fflush(stdout);
    svc_run();
    return EXIT_FAILURE;
}

int main(int argc, char **argv)
{
    if (argc > 5 && strcmp(argv[1], "client") == 0)
        return call(atoi(argv[2]), argv[3], argv[4], argv + 5);
    if (argc == 3 && strcmp(argv[1], "server") == 0)
        return serve(argv[2]);
    fprintf(stderr, "usage: gss client port service protection number... | gss server service\n");
    return 2;
}
