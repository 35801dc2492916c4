/*
 * auth-sys: calls procedure 0 of a program over TCP with the credential that libtirpc makes by itself.
 *
 *     auth-sys port program version
 */
#include <arpa/inet.h>
#include <rpc/rpc.h>
#include <stdio.h>
#include <stdlib.h>

/* xdr_void, with the parameters that a routine has. */
static bool_t nothing(XDR *xdrs, ...)
{
    (void)xdrs;
    return TRUE;
}

int main(int argc, char **argv)
{
    if (argc != 4)
        return 2;
    struct sockaddr_in server = {
        .sin_family = AF_INET,
        .sin_port = htons(atoi(argv[1])),
        .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
    };
    struct timeval timeout = { .tv_sec = 20 };
    int fd = RPC_ANYSOCK;
    CLIENT *client = clnttcp_create(&server, strtoul(argv[2], NULL, 10), strtoul(argv[3], NULL, 10), &fd, 0, 0);

    if (client == NULL) {
        clnt_pcreateerror("auth-sys");
        return EXIT_FAILURE;
    }
    auth_destroy(client->cl_auth);
    client->cl_auth = authunix_create_default();
    enum clnt_stat status = clnt_call(client, NULLPROC, nothing, NULL, nothing, NULL, timeout);

    if (status != RPC_SUCCESS)
        clnt_perror(client, "auth-sys");
    auth_destroy(client->cl_auth);
    clnt_destroy(client);
    return status == RPC_SUCCESS ? EXIT_SUCCESS : EXIT_FAILURE;
}
