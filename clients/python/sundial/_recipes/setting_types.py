"""Fills a dataclass from a document. The annotations are examined once, and yield a function for each type."""

import dataclasses
import enum
import functools
import types
import typing
from collections import abc
from collections.abc import Callable, Iterable
from dataclasses import MISSING
from typing import Any, Literal

from .document import Node, Number, Value, typed
from .setting_models import is_model, model_filler
from .setting_problems import Mismatch, mismatch_of
from .setting_scalars import SCALARS, Scalar, choice_of, folded, is_integer_literal

#: Returns the value for a node other than a `Value`, or raises Mismatch.
type Filler = Callable[[Node], Any]

#: For each dataclass, the number of different sets of names whose matching fields are remembered.
_NAME_SETS_MAX = 16
_COLLECTIONS: dict[object, Callable[[list[Any]], object]] = {
    list: list,
    tuple: tuple,
    set: set,
    frozenset: frozenset,
    abc.Sequence: tuple,
    abc.Set: frozenset,
}


def filler_for(schema: object) -> Filler:
    """Raises TypeError if the schema contains a type that no document can fill."""
    return _Compiler().compile(schema, "the schema")


class _Compiler:
    def __init__(self) -> None:
        #: The dataclasses and aliases that have been seen. These types can contain themselves.
        self._named: dict[object, Filler] = {}

    def compile(self, hint: Any, where: str) -> Filler:  # noqa: ANN401
        """`where` names the field, for the error about an unsupported type."""
        origin = typing.get_origin(hint) or hint
        arguments = typing.get_args(hint)
        if hint is Any or hint is object:
            return _plain
        if origin is typing.Annotated or origin is typing.Final:
            return self.compile(arguments[0], where)
        if isinstance(hint, typing.NewType):
            return self.compile(hint.__supertype__, where)
        if isinstance(hint, typing.TypeAliasType):
            return self._once(hint, lambda: self.compile(hint.__value__, where))
        if isinstance(hint, type) and dataclasses.is_dataclass(hint):
            return self._once(hint, lambda: _dataclass(hint, self._fields(hint)))
        if is_model(hint):
            return model_filler(hint, _plain)
        if origin is types.UnionType:
            fill = _first_match([self.compile(member, where) for member in arguments if member is not types.NoneType])
            return _optional(fill) if types.NoneType in arguments else fill
        if origin is Literal:
            return _scalar(choice_of(arguments))
        if isinstance(hint, enum.EnumType):
            return _scalar(choice_of(list(hint)))
        if origin is tuple and arguments and arguments[-1] is not ...:
            return _fixed_tuple([self.compile(argument, where) for argument in arguments])
        if origin in _COLLECTIONS:
            return _collection(_COLLECTIONS[origin], self.compile(arguments[0] if arguments else Any, where))
        if origin in (dict, abc.Mapping, frozendict):
            key, value = arguments or (str, Any)
            fill = _map(None if key is str else self.compile(key, where), self.compile(value, where))
            return (lambda node: frozendict(fill(node))) if origin is frozendict else fill
        if hint in SCALARS:
            return _scalar(SCALARS[hint])
        raise TypeError(f"{where} has the type {hint!r}, which settings cannot fill; use a dataclass or a simpler type")

    def _once(self, hint: object, build: Callable[[], Filler]) -> Filler:
        if hint not in self._named:
            self._named[hint] = lambda node: self._named[hint](node)
            self._named[hint] = build()
        return self._named[hint]

    def _fields(self, cls: type[Any]) -> list[_Field]:
        hints = typing.get_type_hints(cls)
        if unfilled := [name for name, hint in hints.items() if isinstance(hint, dataclasses.InitVar)]:
            raise TypeError(f"{cls.__name__}.{unfilled[0]} is an InitVar, which settings cannot fill; make it a field")
        return [
            _Field(
                attribute=field.name,
                folded_name=folded(field.metadata.get("name", field.name)),
                exact_name=field.metadata.get("name"),
                fill=self.compile(hints[field.name], f"{cls.__name__}.{field.name}"),
                has_default=field.default is not MISSING or field.default_factory is not MISSING,
                is_section=dataclasses.is_dataclass(hints[field.name]) or is_model(hints[field.name]),
            )
            for field in dataclasses.fields(cls)
            if field.init
        ]


def _fill_member(fill: Filler, node: Node) -> Any:  # noqa: ANN401
    """Fills a member of a map. A value that has its own key gets a second reading (rule 21.5)."""
    if type(node) is not Value:
        return fill(node)
    try:
        return fill(node.node)
    except Mismatch as mismatch:
        first = mismatch
    if type(node.node) is str:
        second = typed(node.text)
        if type(second) is str:
            raise first
        return fill(second)
    if not node.text:
        raise first
    try:
        return fill(node.text)
    except Mismatch:
        raise first from None


@dataclasses.dataclass(frozen=True, slots=True)
class _Field:
    attribute: str
    folded_name: str
    #: The name in the document, if the field's metadata gives one.
    exact_name: str | None
    fill: Filler
    has_default: bool
    #: A missing dataclass is filled from an empty map, because its own fields may all have defaults.
    is_section: bool

    def matching(self, spellings: list[str]) -> list[str]:
        return [name for name in spellings if self.exact_name in (None, name)]

    def value_from(self, members: dict[str, Node], names: list[str]) -> object:
        """Takes the member that has one of these names. Returns MISSING if the field's default applies."""
        if len(names) > 1:
            raise mismatch_of(f"is also set as {', '.join(map(repr, names[1:]))}")
        if not names and self.has_default:
            return MISSING
        node = members[names[0]] if names else None
        if (node.node if type(node) is Value else node) is not None:
            return _fill_member(self.fill, node)
        try:
            return self.fill(None)
        except Mismatch:
            if self.has_default:
                return MISSING
            if not self.is_section:
                raise mismatch_of("must not be null" if names else "is missing") from None
        return self.fill({})


def _dataclass(cls: type[Any], fields: list[_Field]) -> Filler:
    @functools.lru_cache(_NAME_SETS_MAX)
    def match(names: tuple[str, ...]) -> list[tuple[_Field, list[str]]]:
        spellings: dict[str, list[str]] = {}
        for name in names:
            spellings.setdefault(folded(name), []).append(name)
        return [(field, field.matching(spellings.get(field.folded_name, []))) for field in fields]

    def fill(node: Node) -> object:
        members = _members(node)
        values = {}
        problems = []
        for field, names in match(tuple(members)):
            try:
                if (value := field.value_from(members, names)) is not MISSING:
                    values[field.attribute] = value
            except Mismatch as mismatch:
                problems += mismatch.below(names[0] if names else field.exact_name or field.attribute)
        if problems:
            raise Mismatch(problems)
        try:
            return cls(**values)
        except Exception as error:
            raise mismatch_of(f"is rejected by {cls.__name__}", str(error) or type(error).__name__) from None

    return fill


def _members(node: Node) -> dict[str, Node]:
    if not isinstance(node, dict):
        raise mismatch_of("must be a map")
    return node


def _items(node: Node) -> list[Node]:
    if not isinstance(node, list):
        raise mismatch_of("must be a list")
    return node


def _fill_items(parts: Iterable[tuple[Filler, Node]]) -> list[Any]:
    values = []
    problems = []
    for index, (fill, node) in enumerate(parts):
        try:
            values.append(fill(node))
        except Mismatch as mismatch:
            problems += mismatch.below(index)
    if problems:
        raise Mismatch(problems)
    return values


def _collection(build: Callable[[list[Any]], object], fill_item: Filler) -> Filler:
    def fill(node: Node) -> object:
        items = _fill_items((fill_item, item) for item in _items(node))
        try:
            return build(items)
        except TypeError:
            raise mismatch_of("has an item that a set cannot hold") from None

    return fill


def _fixed_tuple(fillers: list[Filler]) -> Filler:
    def fill(node: Node) -> object:
        items = _items(node)
        if len(items) != len(fillers):
            raise mismatch_of(f"must be a list of {len(fillers)} items")
        return tuple(_fill_items(zip(fillers, items, strict=True)))

    return fill


def _map(fill_key: Filler | None, fill_value: Filler) -> Filler:
    """Without `fill_key`, the names are the keys."""

    def fill(node: Node) -> object:
        members = _members(node)
        filled = {}
        problems = []
        for name, member in members.items():
            try:
                key = name if fill_key is None else _fill_member(fill_key, Value(name, name))
                filled[key] = _fill_member(fill_value, member)
            except Mismatch as mismatch:
                problems += mismatch.below(name)
        if problems:
            raise Mismatch(problems)
        if len(filled) < len(members):
            raise mismatch_of("has two names for the same key")
        return filled

    return fill


def _scalar(scalar: Scalar) -> Filler:
    def fill(node: Node) -> object:
        if type(node) in scalar.node_types:
            try:
                return scalar.convert(node)
            except ValueError, ArithmeticError:
                # The exception's message may quote the value.
                pass
        raise mismatch_of(f"must be {scalar.description}")

    return fill


def _optional(fill: Filler) -> Filler:
    return lambda node: None if node is None else fill(node)


def _first_match(fillers: list[Filler]) -> Filler:
    def fill(node: Node) -> object:
        mismatches = []
        for fill_member in fillers:
            try:
                return fill_member(node)
            except Mismatch as mismatch:
                mismatches.append(mismatch)
        # The member that got furthest into the value is probably the intended one.
        raise max(mismatches, key=lambda mismatch: len(mismatch.problems[0].path))

    return fillers[0] if len(fillers) == 1 else fill


def _plain(node: Node) -> object:
    if isinstance(node, Number):
        return (_plain_int if is_integer_literal(node) else _plain_float)(node)
    if isinstance(node, dict):
        return _plain_map(node)
    return _plain_list(node) if isinstance(node, list) else node


_plain_int = _scalar(SCALARS[int])
_plain_float = _scalar(SCALARS[float])
_plain_list = _collection(list, _plain)
_plain_map = _map(None, _plain)
