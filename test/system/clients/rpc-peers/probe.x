/* The programs of peer.py and peer.go that no other test defines. */

typedef opaque echo_data<1048576>;
typedef opaque zeros<>;
typedef string text<>;

/* The program of test/support/echo-service.ts. */
program ECHO {
    version ECHO_V3 { echo_data ECHO_DATA(echo_data) = 1; } = 3;
    version ECHO_V5 { echo_data ECHO_DATA(echo_data) = 1; } = 5;
} = 0x20000e40;

program PROBE {
    version PROBE_V1 {
        /* Describes the request. */
        text PROBE_WHOAMI(void) = 1;
        /* Refuses the call or fails, in the way that has this number. */
        void PROBE_REFUSE(unsigned) = 2;
        zeros PROBE_ZEROS(unsigned) = 3;
        /* Prints "holding", and waits until the file exists. */
        void PROBE_HOLD(text) = 4;
        /* No server implements this procedure. */
        void PROBE_MISSING(void) = 5;
        /* Adds the product to the total, and sends no reply. */
        void PROBE_POST(unsigned, unsigned) = 6;
        unsigned PROBE_TOTAL(void) = 7;
    } = 1;
} = 0x20000e50;
