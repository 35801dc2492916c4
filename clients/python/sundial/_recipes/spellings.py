"""Lets a later layer override a setting that an earlier layer spells differently (rule 21.14)."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator

from .document import Node, merged

#: A separator between two digits stays, so that 10.0.1.11 and 10.0.11.1 differ.
_SEPARATOR = re.compile(r"(?<![0-9])[-_./:]|[-_./:](?![0-9])")

type _Map = dict[str, Node]


def merged_spellings(layers: Iterable[_Map]) -> _Map:
    """Merges layers like `merged`, without changing them."""
    result: _Map = {}
    winners: _Map = {}
    # A layer that has two spellings means two settings by them.
    ambiguous: set[str] = set()
    for layer in layers:
        values = list(_values(layer, ""))
        ambiguous.update(path for path, count in Counter(path for path, _ in values).items() if count > 1)
        winners.update(values)
        result = merged(result, _with_earlier_names(result, layer)) if result else layer
    for path in ambiguous:
        del winners[path]
    return _overridden(result, "", winners)


def _folded(path: str) -> str:
    return _SEPARATOR.sub("", path).lower()


def _with_earlier_names(earlier: _Map, later: _Map) -> _Map:
    """Renames an entry of `later` if the same map of `earlier` has exactly one other spelling of its name."""
    spellings: defaultdict[str, list[str]] = defaultdict(list)
    if later.keys() - earlier.keys():
        for name in earlier:
            spellings[_folded(name)].append(name)
    result: _Map = {}
    for name, node in later.items():
        others = [] if name in earlier else spellings[_folded(name)]
        adopted = others[0] if len(others) == 1 and others[0] not in later and others[0] not in result else name
        existing = earlier.get(adopted)
        if isinstance(existing, dict) and isinstance(node, dict):
            result[adopted] = _with_earlier_names(existing, node)
        else:
            result[adopted] = node
    return result


def _values(entries: _Map, path: str) -> Iterator[tuple[str, Node]]:
    """Yields the values with their folded paths."""
    for name, node in entries.items():
        if isinstance(node, dict):
            yield from _values(node, f"{path}{name}/")
        else:
            yield _folded(path + name), node


def _overridden(entries: _Map, path: str, winners: _Map) -> _Map:
    result: _Map = {}
    for name, node in entries.items():
        if isinstance(node, dict):
            result[name] = _overridden(node, f"{path}{name}/", winners)
        else:
            result[name] = winners.get(_folded(path + name), node)
    return result
