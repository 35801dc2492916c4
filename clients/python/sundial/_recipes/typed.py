"""The results of namespaces, caches and updates. Their keys are relative, and their values pass through a codec."""

from dataclasses import dataclass, field
from functools import cached_property
from typing import Literal

from .._errors import DecodeError
from ..codec import Codec


def text_of_key(key: bytes) -> str:
    """Decodes a key as UTF-8. Invalid bytes become lone surrogates, so two keys never have the same text."""
    return key.decode(errors="surrogateescape")


@dataclass
class KeyValue[V]:
    _codec: Codec[V] = field(repr=False, compare=False)
    key: bytes
    #: The value as it is stored.
    raw: bytes

    @property
    def key_text(self) -> str:
        """The key, decoded as UTF-8. Invalid bytes become lone surrogates, so pass `key` to other calls."""
        return text_of_key(self.key)

    @cached_property
    def value(self) -> V:
        """The decoded value. Raises DecodeError if the codec rejects it."""
        try:
            return self._codec.decode(self.raw)
        except Exception as error:
            raise DecodeError(f"the value of {self.key!r} cannot be decoded: {error}") from error


@dataclass
class TypedPair[V](KeyValue[V]):
    create_revision: int
    mod_revision: int
    key_version: int


class _PairOrDeletion[V](TypedPair[V]):
    kind: str

    @cached_property
    def value(self) -> V | None:  # type: ignore[override]
        """The decoded value, or None for a deletion. Raises DecodeError if the codec rejects the value."""
        return None if self.kind == "delete" else super().value


@dataclass
class TypedChange[V](_PairOrDeletion[V]):
    """Like `Change`. A "delete" has only `key` and `mod_revision`."""

    kind: Literal["state", "put", "delete"]
    position: str


@dataclass
class TypedLogChange[V](_PairOrDeletion[V]):
    """Like `LogChange`. Only a "put" has a value, and only if values were requested."""

    kind: Literal["put", "delete"]
    previous: TypedPair[V] | None


@dataclass
class TypedBatch[V]:
    """Like `Batch`."""

    kind: Literal["state", "ready", "changes", "progress"]
    revision: int
    changes: list[TypedChange[V]]
    position: str


@dataclass
class TypedPage[V]:
    pairs: list[TypedPair[V]]
    revision: int


@dataclass
class TypedOpResult[V]:
    pairs: list[TypedPair[V]]
    more: bool
    number: int


@dataclass
class TypedTxnResult[V]:
    branch: int
    revision: int
    results: list[TypedOpResult[V]]
