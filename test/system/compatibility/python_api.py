"""Prints the breaking changes between two copies of the package `sundial`: python_api.py RELEASED TODAY."""

import sys

import griffe

INTERNALS = ("sundial._core.", "sundial._recipes.")


def needs_internals(constructor: griffe.Function) -> bool:
    """Whether a constructor takes an object that only the client can make, so that no program calls it."""
    annotations = [parameter.annotation for parameter in constructor.parameters]
    names = [name for one in annotations if isinstance(one, griffe.Expr) for name in one.iterate()]
    return any(isinstance(name, griffe.ExprName) and name.canonical_path.startswith(INTERNALS) for name in names)


def only_moves_type_parameters(breakage: griffe.Breakage) -> bool:
    """Whether `class C(Generic[T])` became `class C[T]`, which has the same bases at run time."""
    kept = {str(base) for base in breakage.new_value}
    removed = [str(base) for base in breakage.old_value if str(base) not in kept]
    return bool(breakage.obj.type_parameters) and all(base.startswith("Generic[") for base in removed)


def is_break(breakage: griffe.Breakage, released: griffe.Object | griffe.Alias) -> bool:
    if breakage.kind is griffe.BreakageKind.ATTRIBUTE_CHANGED_VALUE:
        # griffe reports any change to the expression that is assigned. Only a constant's value is a promise.
        return breakage.obj.name.isupper()
    if breakage.kind is griffe.BreakageKind.CLASS_REMOVED_BASE:
        return not only_moves_type_parameters(breakage)
    if breakage.kind is griffe.BreakageKind.OBJECT_REMOVED and not breakage.obj.is_alias:
        # A type variable only serves the signatures of its module.
        return not str(getattr(breakage.obj, "value", "")).startswith("TypeVar(")
    if breakage.obj.name == "__init__":
        return not needs_internals(released.modules_collection[breakage.obj.path])
    return True


def main(released_path: str, today_path: str) -> None:
    released = griffe.load("sundial", search_paths=[released_path], resolve_aliases=True)
    today = griffe.load("sundial", search_paths=[today_path], resolve_aliases=True)
    for breakage in griffe.find_breaking_changes(released, today):
        if is_break(breakage, released):
            print(f"{breakage.obj.path}: {breakage.kind.value}: {breakage.old_value} -> {breakage.new_value}")


if __name__ == "__main__":
    main(*sys.argv[1:])
