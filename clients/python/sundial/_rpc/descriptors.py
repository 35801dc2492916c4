"""The file descriptors that a server leaves for its handlers, and for unregistering."""

import socket
import sys

_RESERVE = 64

if sys.platform == "win32":

    def is_in_reserve(sock: socket.socket) -> bool:
        """Windows has no limit that sockets and files share."""
        return False

else:
    import resource

    def is_in_reserve(sock: socket.socket) -> bool:
        """Whether a new socket has one of the process's last descriptors. POSIX assigns the lowest free number."""
        limit, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
        return limit != resource.RLIM_INFINITY and sock.fileno() >= limit - min(_RESERVE, limit // 4)
