/* The procedures of twin.x. The main function is the one that rpcgen generates. */
#include "twin.h"

#include <errno.h>
#include <unistd.h>

#define UNUSED __attribute__((unused))

enum { JOBS = 16 };

static unsigned counter;
static job jobs[JOBS];
static bool_t is_stored[JOBS];
static char nothing;

unsigned *twin_next_1_svc(UNUSED void *none, UNUSED struct svc_req *request)
{
    counter++;
    return &counter;
}

void *twin_slow_next_1_svc(unsigned *delay_ms, UNUSED struct svc_req *request)
{
    unsigned before = counter;
    usleep(*delay_ms * 1000);
    counter = before + 1;
    return &nothing;
}

unsigned *twin_hold_1_svc(file_name *name, UNUSED struct svc_req *request)
{
    while (access(*name, F_OK) != 0)
        usleep(2000);
    counter++;
    return &counter;
}

void *twin_post_1_svc(unsigned *amount, UNUSED struct svc_req *request)
{
    counter += *amount;
    return NULL;
}

void *twin_put_1_svc(job *given, UNUSED struct svc_req *request)
{
    jobs[given->id % JOBS] = *given;
    is_stored[given->id % JOBS] = TRUE;
    return &nothing;
}

job_res *twin_get_1_svc(unsigned *id, UNUSED struct svc_req *request)
{
    static job_res result;
    result.status = is_stored[*id % JOBS] ? TWIN_OK : (twin_stat)EACCES;
    result.job_res_u.found = jobs[*id % JOBS];
    return &result;
}

converted *twin_convert_1_svc(operands *given, UNUSED struct svc_req *request)
{
    static converted result;
    static unsigned negated[2];
    long long left = given->left, right = given->right;
    result.difference = left - right;
    result.wide_difference = left - right;
    result.product = left * right;
    result.quotient = left / right;
    result.short_sum = left + right;
    result.byte_sum = left + right;
    result.common_bits = left & right;
    negated[0] = -left;
    negated[1] = -right;
    result.negated.negated_len = 2;
    result.negated.negated_val = negated;
    return &result;
}

unsigned *twin_hash_1_svc(blob *data, UNUSED struct svc_req *request)
{
    static unsigned hash;
    hash = 0;
    for (unsigned i = 0; i < data->blob_len; i++)
        hash = hash * 31 + (unsigned char)data->blob_val[i];
    return &hash;
}
