"""Loads a certificate directory (rules 9.2 to 9.5)."""

import base64
import codecs
import contextlib
import itertools
import os
import re
import ssl
import tempfile
import time
import weakref
from collections.abc import Iterator
from pathlib import Path

_PEM_BLOCK = re.compile(r"-----BEGIN ([A-Z0-9 ]+)-----(.*?)-----END \1-----", re.DOTALL)
# A DER file has no label that names its format.
_KEY_LABELS = ("PRIVATE KEY", "EC PRIVATE KEY", "RSA PRIVATE KEY")
# The two times of a certificate's validity in DER (RFC 5280 §4.1.2.5). The ssl module cannot parse a certificate file.
_VALIDITY = re.compile(rb"(?:\x17\x0d|\x18\x0f)\d+Z(?:\x17\x0d|\x18\x0f)(\d+)Z")

_chains: weakref.WeakKeyDictionary[ssl.SSLContext, bytes] = weakref.WeakKeyDictionary()


class _ShortKeyError(ValueError):
    """The files are intact, but OpenSSL refuses the key."""


class Certificates:
    """The files that `kv_client cert client` creates, or those of a Kubernetes secret."""

    def __init__(self, directory: str | os.PathLike[str]) -> None:
        self.directory = Path(directory).absolute()
        self._context = _load(self.directory)

    def __reduce__(self) -> tuple[object, ...]:
        return Certificates, (self.directory,)

    def current(self) -> ssl.SSLContext:
        """Reads the files again. While they are being replaced, returns the last context that could be loaded."""
        with contextlib.suppress(ValueError):
            self._context = _load(self.directory)
        return self._context

    def latest_chain(self) -> bytes:
        """Returns the `chain_of` the current context. It loads the files only if the certificate's file has changed."""
        _, chain, _ = _paths(self.directory)
        with contextlib.suppress(OSError):
            if chain.read_bytes() != chain_of(self._context):
                self.current()
        return chain_of(self._context)


def chain_of(context: ssl.SSLContext) -> bytes:
    """Returns the content of the certificate file from which a context was loaded."""
    return _chains[context]


def _paths(directory: Path) -> tuple[Path, Path, Path]:
    is_secret = os.path.exists(directory / "tls.crt") and not os.path.exists(directory / "client.crt")
    name = "tls" if is_secret else "client"
    return directory / "ca.crt", directory / f"{name}.crt", directory / f"{name}.key"


def _load(directory: Path) -> ssl.SSLContext:
    authorities, chain, key = _paths(directory)
    try:
        # In this order, a concurrent renewal cannot make an old certificate appear to be the new one.
        content = chain.read_bytes()
        context = _context_of_any_format(authorities, chain, key)
    except _ShortKeyError:
        raise
    except (OSError, ValueError) as error:
        raise ValueError(f"{directory} must have ca.crt, {chain.name} and {key.name}: {error}") from error
    _chains[context] = content
    return context


def _context_of_any_format(authorities: Path, chain: Path, key: Path) -> ssl.SSLContext:
    with contextlib.suppress(ssl.SSLError):
        if not _is_misread_by_openssl(authorities, chain):
            return _context(authorities, chain, key)
    return _converted_context(authorities, chain, key)


def _is_misread_by_openssl(authorities: Path, chain: Path) -> bool:
    """OpenSSL silently skips an indented block, and uses the first certificate even if its renewal follows."""
    try:
        _pem_blocks(authorities, "CERTIFICATE")
        first, *others = _pem_blocks(chain, "CERTIFICATE")
    except ValueError:
        return False
    is_indented = any(re.search(rb"(?m)^[^#\n]+-----BEGIN ", path.read_bytes()) for path in (authorities, chain))
    return is_indented or (bool(others) and _has_expired(first))


def _has_expired(certificate: str) -> bool:
    if (validity := _VALIDITY.search(ssl.PEM_cert_to_DER_cert(certificate))) is None:
        return False
    end = validity[1].decode()
    if len(end) == len("YYMMDDhhmmss"):
        end = ("19" if end >= "50" else "20") + end
    return end < time.strftime("%Y%m%d%H%M%S", time.gmtime())


def _context(authorities: Path, chain: Path, key: Path) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    context.set_alpn_protocols(["sunrpc"])
    context.load_verify_locations(authorities)
    context.load_cert_chain(chain, key, _reject_passphrase)
    return context


def _reject_passphrase() -> str:
    raise ValueError("the private key must not have a passphrase")


def _converted_context(authorities: Path, chain: Path, key: Path) -> ssl.SSLContext:
    """The ssl module reads only PEM files, and needs the key's own certificate first in the chain."""
    certificates = sorted(_pem_blocks(chain, "CERTIFICATE"), key=_has_expired)
    errors: list[ssl.SSLError] = []
    with _private_file(_pem_blocks(authorities, "CERTIFICATE")) as trusted:
        for own, key_block in itertools.product(certificates, _pem_blocks(key, *_KEY_LABELS)):
            issuers = [other for other in certificates if other != own]
            with _private_file([own, *issuers, key_block]) as identity:
                try:
                    return _context(trusted, identity, identity)
                except ssl.SSLError as error:
                    errors.append(error)
    reasons = {error.reason for error in errors}
    # An issuer's short key also causes the first reason, because each certificate is tried as the client's own.
    if "EE_KEY_TOO_SMALL" in reasons and "CA_KEY_TOO_SMALL" not in reasons:
        raise _ShortKeyError(
            f"the key in {key} is too short for TLS; "
            "create a certificate with an elliptic-curve key, or an RSA key of at least 2048 bits"
        )
    raise ValueError(f"a file is damaged, or {key.name} does not belong to {chain.name} ({errors[0]})")


def _pem_blocks(path: Path, *labels: str) -> list[str]:
    """Returns the blocks of a PEM file that have one of the labels, or a DER file once under each label."""
    data = path.read_bytes()
    is_utf16 = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    text = data.decode("utf-16" if is_utf16 else "latin-1")
    if "-----BEGIN " not in text:
        return [_pem(label, data) for label in labels]
    found = _PEM_BLOCK.findall(text)
    blocks = [_pem(label, base64.b64decode(body)) for label, body in found if label in labels]
    if not blocks or len(found) != text.count("-----BEGIN "):
        raise ValueError(f"{path.name} has a missing or incomplete {labels[0]} block")
    return blocks


def _pem(label: str, der: bytes) -> str:
    return f"-----BEGIN {label}-----\n{base64.encodebytes(der).decode()}-----END {label}-----\n"


@contextlib.contextmanager
def _private_file(blocks: list[str]) -> Iterator[Path]:
    """Creates a temporary file that other users cannot read. On Linux, it exists only in memory."""
    with contextlib.ExitStack() as stack:
        if hasattr(os, "memfd_create") and os.access("/proc/self/fd", os.R_OK):
            descriptor = os.memfd_create("sundial")
            stack.callback(os.close, descriptor)
            path = Path(f"/proc/self/fd/{descriptor}")
        else:
            path = Path(stack.enter_context(tempfile.TemporaryDirectory()), "converted.pem")
        path.write_text("".join(blocks), "ascii")
        yield path
