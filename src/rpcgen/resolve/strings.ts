import type { DefinitionModel, FieldModel, Type } from "./model.ts";

/** The `strings` option, which selects text or bytes. Each key is a type, a field (`entry.name`), or `*`. */
export type StringTypes = Readonly<Record<string, "text" | "bytes">>;

/** Sets `isBytes` on the strings that the `strings` option maps to bytes. */
export function markStrings(definitions: readonly DefinitionModel[], types: StringTypes): void {
  const mark = (type: Type, ...names: readonly string[]): void => {
    if (type.kind !== "string") return;
    const name = [...names, "*"].find((each) => Object.hasOwn(types, each));
    type.isBytes = name !== undefined && types[name] === "bytes";
  };
  for (const definition of definitions) {
    if (definition.kind === "typedef") mark(definition.target, definition.name);
    const { name } = definition;
    for (const field of fieldsOf(definition)) mark(field.type, `${name}.${field.name}`, name);
  }
}

function fieldsOf(definition: DefinitionModel): FieldModel[] {
  if (definition.kind === "struct") return definition.fields;
  if (definition.kind !== "union") return [];
  return [...definition.arms, definition.otherwise].flatMap((arm) => arm?.field ?? []);
}
