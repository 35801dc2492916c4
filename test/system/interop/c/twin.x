/* A service that twin-server.c and ../twin-server.ts both implement. */

enum job_state { QUEUED = 1, DONE = 2 };
enum twin_stat { TWIN_OK = 0, TWIN_NOENT = 2 };

struct job { unsigned id; job_state state; };
union job_res switch (twin_stat status) { case TWIN_OK: job found; default: void; };

struct operands { int left; int right; };
struct converted {
    unsigned difference;
    unsigned hyper wide_difference;
    int product;
    int quotient;
    short short_sum;
    unsigned char byte_sum;
    bool common_bits;
    unsigned negated<2>;
};

typedef opaque blob<>;
typedef string file_name<>;

program TWIN {
    version TWIN_V1 {
        /* Increments the counter. */
        unsigned TWIN_NEXT(void) = 1;
        /* Reads the counter, waits for some milliseconds, and writes it back incremented. */
        void TWIN_SLOW_NEXT(unsigned) = 2;
        /* Waits until the file exists, and increments the counter. */
        unsigned TWIN_HOLD(file_name) = 3;
        /* Adds to the counter, and sends no reply. */
        void TWIN_POST(unsigned) = 4;
        void TWIN_PUT(job) = 5;
        /* Returns the status EACCES, which the enum lacks, for a job that was never put. */
        job_res TWIN_GET(unsigned) = 6;
        converted TWIN_CONVERT(operands) = 7;
        unsigned TWIN_HASH(blob) = 8;
    } = 1;
} = 0x20004244;
