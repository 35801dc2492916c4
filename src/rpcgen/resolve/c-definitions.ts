import { integerTypeNamed } from "../preprocess/integer-types.ts";
import type { CDefinition, ConstantDefinition, Definition, Specification } from "../syntax/ast.ts";
import { cNumberValue, unquoted } from "../syntax/literals.ts";
import { CBranch, isKeyword } from "../syntax/token.ts";
import { CConstants } from "./c-constants.ts";

/** A syntax tree whose `%#define` and `%typedef` lines have been converted to constants or set aside. */
export interface AdoptedSpecification extends Specification {
  readonly definitions: readonly Definition[];
  /** The `%#define` and `%typedef` lines that did not become constants, by name. */
  readonly onlyForC: ReadonlyMap<string, CDefinition>;
}

/**
 * Converts `%#define NAME …` lines to constants. In C they are equivalent to `const` definitions, and `.x` files rely
 * on that (`%#define LM_MAXSTRLEN 1024` in nlm_prot.x). A line is skipped if it cannot be evaluated, or if its name
 * begins with an underscore, has conflicting definitions, or is declared by the file itself.
 */
export function adoptCDefinitions(
  specification: Specification,
  declaredNames: (definition: Definition) => readonly string[],
): AdoptedSpecification {
  const own = specification.definitions.filter((definition) => definition.kind !== "define");
  // Record every `const` first, so that a `%#define` can use any of them. Unlike in C, it cannot use a later
  // `%#define`.
  const values = new CConstants();
  for (const definition of own) remember(definition, values);
  const declared = new Set(own.flatMap(declaredNames));
  const chosen = chooseBranches(specification.definitions);
  const texts = textsByName(chosen);
  const onlyForC = new Map<string, CDefinition>();
  const definitions: Definition[] = [];
  for (const definition of chosen) {
    if (definition.kind !== "define") {
      definitions.push(definition);
      continue;
    }
    const { text } = definition.name;
    const isFree = !declared.has(text) && !isKeyword(text) && !text.startsWith("_");
    const isOurs = isFree && definition.isType !== true;
    const constant = isOurs && texts.get(text)?.size === 1 ? constantOf(definition, values) : undefined;
    if (constant === undefined) onlyForC.set(text, definition);
    if (constant === undefined || declared.has(text)) continue;
    declared.add(text);
    definitions.push(constant);
  }
  for (const [name, line] of onlyForC) onlyForC.set(name, { ...line, body: values.expand(line.body) });
  return { ...specification, definitions, onlyForC };
}

/**
 * If several `%#if` branches define a name, keeps the definition that the C compiler most likely sees. Marks the name
 * as ambiguous if that cannot be decided.
 */
function chooseBranches(definitions: Specification["definitions"]): Specification["definitions"] {
  const branchOf = (line: CDefinition): CBranch => line.branch ?? CBranch.TAKEN;
  const lines = definitions.filter((definition) => definition.kind === "define");
  const best = new Map<string, CDefinition>();
  for (const line of lines) {
    if (branchOf(line) <= branchOf(best.get(line.name.text) ?? line)) best.set(line.name.text, line);
  }
  const ambiguous = new Set<string>();
  for (const line of lines) {
    const chosen = best.get(line.name.text)!;
    const competes = branchOf(line) === CBranch.POSSIBLE || branchOf(chosen) === CBranch.UNLIKELY;
    if (competes && textOf(line) !== textOf(chosen)) ambiguous.add(line.name.text);
  }
  return definitions.flatMap((definition): Specification["definitions"] => {
    if (definition.kind !== "define") return [definition];
    const { text } = definition.name;
    if (ambiguous.has(text)) return [{ ...definition, body: [], isAmbiguous: true }];
    return definition.branch === best.get(text)!.branch ? [definition] : [];
  });
}

function textOf({ body }: CDefinition): string {
  return body.map((token) => token.text).join(" ");
}

/** Collects the distinct bodies of each name's `%` definitions. More than one body means a conflict. */
function textsByName(definitions: Specification["definitions"]): Map<string, Set<string>> {
  const texts = new Map<string, Set<string>>();
  for (const definition of definitions) {
    if (definition.kind !== "define") continue;
    const known = texts.get(definition.name.text) ?? new Set();
    texts.set(definition.name.text, known.add(textOf(definition)));
  }
  return texts;
}

function remember(definition: Definition, values: CConstants): void {
  if (definition.kind === "const" && definition.value.kind === "constant") {
    const { text, value } = definition.value;
    // Keep the literal as written, because its form determines its C type: 0xffffffff is unsigned, but 4294967295 is
    // long.
    values.defineLiteral(
      definition.name.text,
      value >= 0n && cNumberValue(text) === value ? text : value.toString(),
    );
  }
}

function constantOf(definition: CDefinition, values: CConstants): ConstantDefinition | undefined {
  const { body, name, doc } = definition;
  const [only, ...others] = body;
  if (only === undefined) return undefined;
  if (only.kind === "text" && others.length === 0) {
    return { kind: "const", name, value: { kind: "text", value: unquoted(only.text), span: only.span }, doc };
  }
  // A `%#define` with a cast does not become a constant. `HeaderLines` evaluates it if the `.x` file uses it.
  if (body.some(({ text }) => integerTypeNamed(text) !== undefined)) return undefined;
  const value = values.define(definition, () => undefined);
  if (value === undefined) return undefined;
  const isNumber = only.kind === "number" && others.length === 0 && /^-?(?:0x)?[0-9A-F]+$/i.test(only.text);
  const text = isNumber && cNumberValue(only.text) === value ? only.text : value.toString();
  return {
    kind: "const",
    name,
    value: { kind: "constant", value, text, span: only.span, macro: undefined },
    doc,
  };
}
