"""Finds the servers and certificates of a client that was given no servers (rule 1.6)."""

import os
import re
from collections.abc import Sequence

from .cluster import checked_addresses

#: The addresses on which `npm start` listens.
_DEFAULT_SERVERS = ("localhost:9001", "localhost:9002", "localhost:9003")

Directory = str | os.PathLike[str]


def target_of(servers: Sequence[str] | None, certs: Directory | None) -> tuple[list[str], Directory | None]:
    """Returns a client's addresses and its certificate directory."""
    if servers is not None:
        return checked_addresses(servers), certs
    listed = os.environ.get("SUNDIAL_SERVERS", "")
    if listed.startswith("unix:"):
        # A relay has its own certificate, and the name of its socket may contain a comma.
        return [listed], certs
    if not listed and (context := os.environ.get("SUNDIAL_CONTEXT")):
        raise ValueError(f"SUNDIAL_CONTEXT={context} applies only to kv_client; set SUNDIAL_SERVERS, or pass servers")
    if certs is None:
        certs = os.environ.get("SUNDIAL_CERTS") or None
    return _servers_in(listed) if listed else list(_DEFAULT_SERVERS), certs


def _servers_in(listed: str) -> list[str]:
    invalid = ValueError(f"SUNDIAL_SERVERS must be a list such as db1:9001,db2:9001; got {listed!r}")
    addresses = [address for part in listed.split(",") if (address := part.strip())]
    if any(re.search(r"\s", address) for address in addresses):
        raise invalid
    try:
        return checked_addresses(addresses)
    except ValueError as error:
        raise invalid from error
