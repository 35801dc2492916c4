/* spec.x on stock rpcgen and libtirpc. It only serves, has no options, and does not register. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "spec.h"

#define UNUSED __attribute__((unused))

void spec_1(struct svc_req *request, SVCXPRT *transport);

static unsigned counter;

unsigned *spec_size_1_svc(blob *data, UNUSED struct svc_req *request)
{
    return &data->blob_len;
}

tiny *spec_fail_1_svc(unsigned *way, struct svc_req *request)
{
    if (*way == 6)
        exit(3);
    svcerr_weakauth(request->rq_xprt);
    return NULL;
}

blob *spec_zeros_1_svc(unsigned *count, UNUSED struct svc_req *request)
{
    static blob result;
    free(result.blob_val);
    result = (blob){*count, calloc(*count, 1)};
    return &result;
}

unsigned *spec_hold_1_svc(file_name *path, UNUSED struct svc_req *request)
{
    puts("holding");
    while (access(*path, F_OK) != 0)
        usleep(2000);
    return &counter;
}

unsigned *spec_add_1_svc(unsigned *amount, UNUSED struct svc_req *request)
{
    counter += *amount;
    return &counter;
}

void *spec_post_1_svc(unsigned *amount, UNUSED struct svc_req *request)
{
    counter += *amount;
    return NULL;
}

/* libtirpc keeps no descriptors in reserve, so no scenario calls this. */
void *spec_open_1_svc(UNUSED unsigned *count, struct svc_req *request)
{
    svcerr_noproc(request->rq_xprt);
    return NULL;
}

tree *spec_tree_1_svc(tree *given, UNUSED struct svc_req *request)
{
    return given;
}

color *spec_color_1_svc(color *given, UNUSED struct svc_req *request)
{
    return given;
}

quota *spec_negate_1_svc(unsigned *number, UNUSED struct svc_req *request)
{
    static quota result;
    result.left = -*number;
    return &result;
}

void *spec_nap_1_svc(unsigned *ms, UNUSED struct svc_req *request)
{
    usleep(1000 * *ms);
    counter += 1;
    return &counter;
}

unsigned *spec_work_1_svc(job *given, UNUSED struct svc_req *request)
{
    usleep(20000);
    return &given->data.blob_len;
}

static unsigned serve_on(SVCXPRT *transport)
{
    struct sockaddr_in address;
    socklen_t size = sizeof address;
    if (transport == NULL || !svc_register(transport, SPEC, SPEC_V1, spec_1, 0))
        exit(1);
    getsockname(transport->xp_fd, (struct sockaddr *)&address, &size);
    return ntohs(address.sin_port);
}

int main(void)
{
    signal(SIGPIPE, SIG_IGN);
    setlinebuf(stdout);
    printf("%u %u\n", serve_on(svctcp_create(RPC_ANYSOCK, 0, 0)), serve_on(svcudp_create(RPC_ANYSOCK)));
    svc_run();
    return 1;
}
