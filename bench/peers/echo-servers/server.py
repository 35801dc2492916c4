"""Serves echo.x with Python's runtime and its defaults. Prints its TCP and its UDP port."""

import echo

from sundial import oncrpc


def print_ports(server: oncrpc.Server) -> None:
    print(*(address[1] for address in (server.tcp_address, server.udp_address) if address), flush=True)


service = echo.echo_v1_service(echo=lambda data, request: data)
oncrpc.serve([service], host="127.0.0.1", register=False, on_ready=print_ports)
