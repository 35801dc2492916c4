/* vxi11.x: the part of VXI-11's core channel that a simple instrument needs. */

enum device_error { NO_ERROR = 0, INVALID_LINK = 4, IO_TIMEOUT = 15 };

const FLAG_END = 8;     /* a write ends its message */
const REASON_COUNT = 1; /* a read has returned as many bytes as it asked for */
const REASON_END = 4;   /* a read has reached the end of the message */

struct link_args { int client_id; bool lock_device; unsigned lock_timeout; string device<>; };
struct link_result { device_error error; int lid; unsigned short abort_port; unsigned max_recv_size; };

struct write_args { int lid; unsigned io_timeout; unsigned lock_timeout; int flags; opaque data<>; };
struct write_result { device_error error; unsigned size; };

struct read_args { int lid; unsigned request_size; unsigned io_timeout; unsigned lock_timeout; int flags; int term_char; };
struct read_result { device_error error; int reason; opaque data<>; };

program DEVICE_CORE {
    version DEVICE_CORE_V1 {
        link_result create_link(link_args) = 10;
        write_result device_write(write_args) = 11;
        read_result device_read(read_args) = 12;
        device_error destroy_link(int) = 23;
    } = 1;
} = 0x0607AF;
