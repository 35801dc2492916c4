"""What Python's sockets alone cost. It takes each read for one call, and returns its arguments without checking them.

Prints its TCP port, and 0 because it has no UDP port.
"""

import selectors
import socket

CALL_HEADER_BYTES = 44
# REPLY, MSG_ACCEPTED, an empty verifier and SUCCESS.
SUCCESS = b"\0\0\0\1" + bytes(16)
# The record mark of a reply is that of its call, less the difference between their headers.
MARK_BASE = 0x8000_0000 - 20

listener = socket.create_server(("127.0.0.1", 0))
selector = selectors.DefaultSelector()
selector.register(listener, selectors.EVENT_READ, listener)
print(listener.getsockname()[1], 0, flush=True)
while True:
    for key, _ in selector.select():
        sock = key.data
        if sock is listener:
            accepted, _address = listener.accept()
            accepted.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            selector.register(accepted, selectors.EVENT_READ, accepted)
            continue
        try:
            if call := sock.recv(65536):
                sock.send((MARK_BASE + len(call)).to_bytes(4, "big") + call[4:8] + SUCCESS + call[CALL_HEADER_BYTES:])
                continue
        except ConnectionError:
            pass
        selector.unregister(sock)
        sock.close()
