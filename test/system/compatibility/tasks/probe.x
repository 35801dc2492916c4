/* The service of toolkit.mjs. */
enum colour { RED = 1, GREEN = 2 };
struct item { bool flag; colour colour; string name<8>; };

program PROBE {
    version PROBE_V1 {
        item PROBE_ECHO(item) = 1;
        int PROBE_COUNT(void) = 2;
        void PROBE_FAIL(void) = 3;
    } = 1;
} = 0x20000099;
