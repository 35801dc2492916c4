/*
 * counter.x: a program with a procedure that must not be carried out twice.
 */
struct count_res {
    int total;
    opaque filler<8000>;        /* as many bytes as were asked for */
};

struct count_args {
    int add;
    unsigned fill;
};

program COUNTER_PROGRAM {
    version COUNTER_V1 {
        void COUNTER_NULL(void) = 0;
        count_res COUNTER_ADD(count_args) = 1;      /* adds to the total, and returns it */
    } = 1;
} = 0x20004354;
