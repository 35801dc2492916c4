import type { Definition, Identifier, Value } from "../syntax/ast.ts";
import type { OwnConstant } from "./scope.ts";

/**
 * The names of programs, versions and procedures, each with its number. In C they are constants, which `.x`
 * files make use of: `const rpcb_highproc_4 = RPCBPROC_GETSTAT;` in RFC 1833. A name that has several numbers
 * is not a constant.
 */
export function programNumbers(definitions: readonly Definition[]): Map<string, OwnConstant> {
  const numbers = new Map<string, OwnConstant>();
  const ambiguous = new Set<string>();
  const add = ({ name, number }: { readonly name: Identifier; readonly number: Value }): void => {
    const before = numbers.get(name.text)?.node.value;
    if (before !== undefined && !isSame(before, number)) ambiguous.add(name.text);
    const node = { kind: "const" as const, name, value: number, doc: [] };
    numbers.set(name.text, { kind: "const", node, isNumber: true });
  };
  for (const definition of definitions) {
    if (definition.kind !== "program") continue;
    add(definition);
    for (const version of definition.versions) {
      add(version);
      for (const procedure of version.procedures) add(procedure);
    }
  }
  for (const name of ambiguous) numbers.delete(name);
  return numbers;
}

function isSame(one: OwnConstant["node"]["value"], other: Value): boolean {
  if (one.kind === "constant" && other.kind === "constant") return one.value === other.value;
  return one.kind === "reference" && other.kind === "reference" && one.text === other.text;
}
