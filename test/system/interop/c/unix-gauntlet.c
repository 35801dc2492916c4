/*
 * A client and a server of test/support/gauntlet/gauntlet.x over a Unix-domain socket, on stock rpcgen and libtirpc.
 *
 *     unix-gauntlet client PATH COUNT    calls COUNT times, and says "COUNT calls"
 *     unix-gauntlet server PATH          says "ready", and serves until it is ended
 */
#include <rpc/rpc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "gauntlet.h"

/* In the output of rpcgen -m. */
void gauntlet_2(struct svc_req *request, SVCXPRT *transport);

static void die(const char *what)
{
    perror(what);
    exit(EXIT_FAILURE);
}

static struct sockaddr_un address_of(const char *path)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };

    strncpy(address.sun_path, path, sizeof address.sun_path - 1);
    return address;
}

static int client(const char *path, int count)
{
    struct sockaddr_un address = address_of(path);
    struct netbuf server = { .buf = &address, .len = SUN_LEN(&address), .maxlen = sizeof address };
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);

    if (fd < 0 || connect(fd, (struct sockaddr *)&address, sizeof address) < 0)
        die("connect");
    CLIENT *rpc = clnt_vc_create(fd, &server, GAUNTLET, GAUNTLET_V2, 0, 0);

    if (rpc == NULL) {
        clnt_pcreateerror("unix-gauntlet");
        return EXIT_FAILURE;
    }
    rpc->cl_auth = authunix_create_default();
    for (int i = 0; i < count; i++) {
        char fixed[3] = { 1, 2, 3 };
        char data[64] = { 4 };
        gauntlet_bytes args = { .data = { .data_len = i % 65, .data_val = data }, .name = "unix" };

        memcpy(args.fixed, fixed, sizeof fixed);
        gauntlet_bytes *result = gauntlet_bytes_2(&args, rpc);

        if (result == NULL) {
            clnt_perror(rpc, "unix-gauntlet");
            return EXIT_FAILURE;
        }
        if (memcmp(result->fixed, fixed, sizeof fixed) != 0 || result->data.data_len != args.data.data_len
            || memcmp(result->data.data_val, data, args.data.data_len) != 0 || strcmp(result->name, "unix") != 0) {
            fprintf(stderr, "call %d came back as something else\n", i);
            return EXIT_FAILURE;
        }
        clnt_freeres(rpc, (xdrproc_t)xdr_gauntlet_bytes, (char *)result);
        /* The stub keeps its result in static memory, and expects it to be clean. */
        memset(result, 0, sizeof *result);
    }
    auth_destroy(rpc->cl_auth);
    clnt_destroy(rpc);
    printf("%d calls\n", count);
    return EXIT_SUCCESS;
}

static int server(const char *path)
{
    struct sockaddr_un address = address_of(path);
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);

    if (fd < 0 || bind(fd, (struct sockaddr *)&address, sizeof address) < 0 || listen(fd, 8) < 0)
        die("listen");
    SVCXPRT *transport = svc_vc_create(fd, 0, 0);

    if (transport == NULL || !svc_reg(transport, GAUNTLET, GAUNTLET_V2, gauntlet_2, NULL)) {
        fprintf(stderr, "unix-gauntlet: cannot serve\n");
        return EXIT_FAILURE;
    }
    puts("ready");
    fflush(stdout);
    svc_run();
    return EXIT_FAILURE;
}

int main(int argc, char **argv)
{
    if (argc == 4 && strcmp(argv[1], "client") == 0)
        return client(argv[2], atoi(argv[3]));
    if (argc == 3 && strcmp(argv[1], "server") == 0)
        return server(argv[2]);
    fprintf(stderr, "usage: unix-gauntlet client path count, unix-gauntlet server path\n");
    return 2;
}

/* What the server is given it gives back. */
#define ECHO(type, name) \
    type *name(type *argument, struct svc_req *request) \
    { \
        static type result; \
        (void)request; \
        result = *argument; \
        return &result; \
    }

ECHO(gauntlet_scalars, gauntlet_scalars_2_svc)
ECHO(gauntlet_bytes, gauntlet_bytes_2_svc)
ECHO(gauntlet_arrays, gauntlet_arrays_2_svc)
ECHO(gauntlet_choice, gauntlet_choice_2_svc)
ECHO(gauntlet_flag, gauntlet_flag_2_svc)
ECHO(gauntlet_entry, gauntlet_list_2_svc)
ECHO(gauntlet_tree, gauntlet_tree_2_svc)
ECHO(gauntlet_everything, gauntlet_everything_2_svc)
ECHO(int, gauntlet_only_4_svc)

static char nothing;

void *gauntlet_null_2_svc(void *unused, struct svc_req *request)
{
    (void)unused;
    (void)request;
    return &nothing;
}

void *gauntlet_fail_2_svc(int *when, struct svc_req *request)
{
    (void)when;
    svcerr_systemerr(request->rq_xprt);
    return NULL;
}
