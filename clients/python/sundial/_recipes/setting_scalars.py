"""The types of single settings. No message contains a value, which may be a secret (rule 21.3)."""

import datetime
import decimal
import enum
import ipaddress
import math
import pathlib
import re
import uuid
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from .document import Node, Number

#: Python's own limit for `int(text)`. It also keeps a large exponent from filling the memory.
_INTEGER_DIGITS_MAX = 4300
_FLOAT_INTEGER_MAX = 2**53 - 1
_DURATION_PART = re.compile(r"([0-9]+(?:\.[0-9]*)?|\.[0-9]+)(ns|us|µs|ms|s|m|h)")
_DURATION = re.compile(f"[-+]?(?:0|(?:{_DURATION_PART.pattern})+)")
_SECONDS_PER_UNIT = {"ns": 1e-9, "us": 1e-6, "µs": 1e-6, "ms": 1e-3, "s": 1, "m": 60, "h": 3600}


@dataclass(frozen=True, slots=True)
class Scalar:
    #: Completes the sentence "The value must be …".
    description: str
    #: The types of the nodes that `convert` takes.
    node_types: tuple[type, ...]
    #: Rejects a node by raising ValueError or ArithmeticError.
    convert: Callable[[Any], object]


def folded(name: str) -> str:
    """Returns the form in which `max_connections`, `max-connections` and `MaxConnections` are equal."""
    return name.replace("_", "").replace("-", "").lower()


def is_integer_literal(number: Number) -> bool:
    return number.removeprefix("-").isdigit()


def _integer(number: Number) -> int:
    if is_integer_literal(number):
        return int(number)
    exact = decimal.Decimal(number)
    if exact.adjusted() >= _INTEGER_DIGITS_MAX or exact != exact.to_integral_value():
        raise ValueError
    return int(exact)


def _float(number: Number) -> float:
    nearest = float(number)
    if abs(nearest) > _FLOAT_INTEGER_MAX and (math.isinf(nearest) or is_integer_literal(number)):
        raise ValueError
    return nearest


def _duration(text: str) -> datetime.timedelta:
    """Takes the syntax of Go's `time.ParseDuration`. A number alone is rejected, because its unit is unknown."""
    if not _DURATION.fullmatch(text):
        raise ValueError
    seconds = sum(float(number) * _SECONDS_PER_UNIT[unit] for number, unit in _DURATION_PART.findall(text))
    return datetime.timedelta(seconds=-seconds if text.startswith("-") else seconds)


SCALARS: dict[object, Scalar] = {
    str: Scalar("a string", (str,), str),
    bool: Scalar("true or false", (bool,), bool),
    int: Scalar("an integer", (Number,), _integer),
    float: Scalar("a number that a float can hold", (Number,), _float),
    decimal.Decimal: Scalar("a number", (Number,), decimal.Decimal),
    datetime.timedelta: Scalar("a duration with a unit, such as 500ms or 1h30m", (str,), _duration),
    datetime.datetime: Scalar("a date and time in ISO 8601", (str,), datetime.datetime.fromisoformat),
    datetime.date: Scalar("a date in ISO 8601", (str,), datetime.date.fromisoformat),
    datetime.time: Scalar("a time in ISO 8601", (str,), datetime.time.fromisoformat),
    pathlib.Path: Scalar("a path", (str,), pathlib.Path),
    uuid.UUID: Scalar("a UUID", (str,), uuid.UUID),
    ipaddress.IPv4Address: Scalar("an IPv4 address", (str,), ipaddress.IPv4Address),
    ipaddress.IPv6Address: Scalar("an IPv6 address", (str,), ipaddress.IPv6Address),
    ipaddress.IPv4Network: Scalar("an IPv4 network", (str,), ipaddress.IPv4Network),
    ipaddress.IPv6Network: Scalar("an IPv6 network", (str,), ipaddress.IPv6Network),
}


def choice_of(choices: Sequence[object]) -> Scalar:
    """Returns the type for the values of a `Literal` or the members of an enum. A member's name also selects it."""
    values = [choice.value if isinstance(choice, enum.Enum) else choice for choice in choices]
    by_name = {folded(choice.name): choice for choice in choices if isinstance(choice, enum.Enum)}

    def choose(node: Node) -> object:
        for choice, value in zip(choices, values, strict=True):
            if _stands_for(node, value):
                return choice
        if type(node) is str and folded(node) in by_name:
            return by_name[folded(node)]
        raise ValueError

    return Scalar(f"one of {', '.join(map(repr, values))}", (str, Number, bool, type(None)), choose)


def _stands_for(node: Node, value: object) -> bool:
    if (scalar := SCALARS.get(type(value))) is None:
        return node is None and value is None
    try:
        return type(node) in scalar.node_types and scalar.convert(node) == value
    except ValueError, ArithmeticError:
        return False
