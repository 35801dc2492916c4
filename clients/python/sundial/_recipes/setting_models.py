"""Fills a pydantic model, without importing pydantic. The model's JSON Schema decides how text is read (rule 21.5)."""

import json
from collections.abc import Callable, Iterator
from typing import Any

from .document import Node, Number, Value, typed
from .setting_problems import Mismatch, Problem, mismatch_of, path_step
from .setting_scalars import folded

type _Schema = dict[str, Any]

_ANY: _Schema = {}
_JSON_TYPES: dict[type, tuple[str, ...]] = {
    type(None): ("null",),
    bool: ("boolean",),
    Number: ("number", "integer"),
    str: ("string",),
    list: ("array",),
    dict: ("object",),
}


def is_model(hint: object) -> bool:
    return isinstance(hint, type) and hasattr(hint, "model_validate_json") and hasattr(hint, "model_json_schema")


def model_filler(model: Any, plain: Callable[[Node], object]) -> Callable[[Node], object]:  # noqa: ANN401
    """`plain` converts a node to the values of the json module."""
    try:
        schema = model.model_json_schema()
    except RuntimeError:
        # One of its types has no JSON Schema. The model gets the document's types, and rejects a number for a string.
        schema = _ANY
    declared = _DeclaredTypes(schema)

    def fill(node: Node) -> object:
        text = json.dumps(plain(declared.chosen(node, [schema])))
        try:
            # Even a strict model takes the JSON form of a date, an enum or a tuple.
            return model.model_validate_json(text)
        except Exception as error:
            raise _mismatch_from(error, f"is rejected by {model.__name__}") from None

    return fill


def _mismatch_from(error: Any, text: str) -> Mismatch:  # noqa: ANN401
    if not hasattr(error, "error_count"):
        return mismatch_of(text, str(error) or type(error).__name__)
    problems = error.errors(include_input=False, include_url=False)
    return Mismatch([Problem("".join(map(path_step, one["loc"])), text, one["msg"]) for one in problems])


class _DeclaredTypes:
    def __init__(self, root: _Schema) -> None:
        self._definitions = root.get("$defs", {})

    def chosen(self, node: Node, schemas: list[_Schema]) -> Node:
        """Returns a node with the names and the readings that the schemas declare."""
        options = [option for schema in schemas for option in self._options(schema)]
        if isinstance(node, Value):
            node = _reading(node, options)
        if isinstance(node, list):
            items = [option["items"] for option in options if isinstance(option.get("items"), dict)]
            return [self.chosen(item, items) for item in node] if items else node
        return self._members(node, options) if isinstance(node, dict) and options else node

    def _options(self, schema: _Schema) -> Iterator[_Schema]:
        """Yields the members of a union, or else the schema itself."""
        if "$ref" in schema:
            yield from self._options(self._definitions.get(schema["$ref"].rpartition("/")[2], _ANY))
        elif members := schema.get("anyOf") or schema.get("oneOf"):
            for member in members:
                yield from self._options(member)
        else:
            yield schema

    def _members(self, members: dict[str, Node], options: list[_Schema]) -> dict[str, Node]:
        options = [option for option in options if _has_tags_of(option, members)] or options
        fields: dict[str, list[_Schema]] = {}
        for option in options:
            for name, schema in option.get("properties", {}).items():
                fields.setdefault(name, []).append(schema)
        others = [extra for option in options if isinstance(extra := option.get("additionalProperties"), dict)]
        spellings = {folded(name): name for name in fields}
        result: dict[str, Node] = {}
        written_as: dict[str, str] = {}
        for written, member in members.items():
            name = written if written in fields else spellings.get(folded(written), written)
            if (first := written_as.setdefault(name, written)) != written:
                raise Mismatch(mismatch_of(f"is also set as {written!r}").below(first))
            try:
                node = self.chosen(member, fields.get(name, others))
            except Mismatch as mismatch:
                raise Mismatch(mismatch.below(written)) from None
            # A field that does not allow a null treats it as missing (rule 21.11).
            if node is not None or name not in fields or self._allows_null(fields[name]):
                result[name] = node
        return result

    def _allows_null(self, schemas: list[_Schema]) -> bool:
        return any(_accepts(option, None) for schema in schemas for option in self._options(schema))


def _reading(value: Value, options: list[_Schema]) -> Node:
    if not value.text or any(_accepts(option, value.node) for option in options):
        return value.node
    second = typed(value.text) if type(value.node) is str else value.text
    return second if any(_accepts(option, second) for option in options) else value.node


def _accepts(schema: _Schema, node: Node) -> bool:
    if "type" in schema:
        return schema["type"] in _JSON_TYPES[type(node)]
    return "enum" not in schema or (json.loads(node) if type(node) is Number else node) in schema["enum"]


def _has_tags_of(schema: _Schema, members: dict[str, Node]) -> bool:
    """Whether a map has the constant strings by which a member of a union is recognized."""
    for name, field in schema.get("properties", {}).items():
        member = members.get(name)
        if isinstance(tag := field.get("const"), str) and isinstance(member, Value) and member.text != tag:
            return False
    return True
