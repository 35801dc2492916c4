/** What the declarations of a package export, and declarations that can be compared with those of another version. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** The text of each declaration file, by its path in `dist`. */
export type Declarations = ReadonlyMap<string, string>;

/** Reads the declarations of a package or a built checkout, without their comments. */
export function declarationsIn(root: string): Declarations {
  const dist = join(root, "dist");
  const files = readdirSync(dist, { recursive: true, encoding: "utf8" }).filter(
    (file) => file.endsWith(".d.ts") && !file.startsWith("cjs/"),
  );
  const read = (file: string) => readFileSync(join(dist, file), "utf8").replace(/\/\*.*?\*\//gs, "");
  return new Map(files.map((file) => [file, read(file)]));
}

export function edited(
  declarations: Declarations,
  edit: (text: string, file: string) => string,
): Declarations {
  return new Map([...declarations].map(([file, text]) => [file, edit(text, file)]));
}

export function writeDeclarations(declarations: Declarations, directory: string): void {
  for (const [file, text] of declarations) {
    mkdirSync(dirname(join(directory, file)), { recursive: true });
    writeFileSync(join(directory, file), text);
  }
}

/** What a name stands for; both are possible. */
export interface Export {
  readonly isValue: boolean;
  readonly isClass: boolean;
  /** Undefined: it is no type. Empty: it has no parameters. */
  readonly typeParameters: string | undefined;
}

const FROM = /^export (type )?(?:\*|\{([^}]*)\}) from "([^"]+)";$/gm;
const DECLARED =
  /^export (?:declare )?(?:abstract )?(class|interface|type|const|function) ([\w$]+)(?:<(.*?)>(?= \{| extends| =|\())?/gm;

export function exportsOf(declarations: Declarations, path: string): Map<string, Export> {
  const text = withSourcesOfReexports(declarations.get(path)!);
  const found = new Map<string, Export>();
  for (const [, kind, name, parameters = ""] of text.matchAll(DECLARED)) {
    const before = found.get(name!);
    const isType = kind === "class" || kind === "interface" || kind === "type";
    found.set(name!, {
      isValue: before?.isValue === true || kind === "class" || kind === "const" || kind === "function",
      isClass: before?.isClass === true || kind === "class",
      typeParameters: isType ? parameters : before?.typeParameters,
    });
  }
  for (const [, typesOnly, names, from] of text.matchAll(FROM)) {
    const others = exportsOf(declarations, join(dirname(path), from!.replace(/\.ts$/, ".d.ts")));
    for (const name of names === undefined ? others.keys() : names.split(",").map((one) => one.trim())) {
      const isTypeOnly = typesOnly !== undefined || name.startsWith("type ");
      const plain = name.replace(/^type /, "");
      if (plain === "") continue;
      const other = others.get(plain);
      if (other === undefined) throw new Error(`${path} exports ${plain}, which ${from} does not have`);
      found.set(plain, isTypeOnly ? { ...other, isValue: false, isClass: false } : other);
    }
  }
  return found;
}

/** The type parameters of an export, for a generic function that uses it. The release's exports are imported as `r`. */
export function parametersOf(
  name: string,
  exports: ReadonlyMap<string, Export>,
): { readonly declared: string; readonly given: string } {
  const { typeParameters = "" } = exports.get(name)!;
  if (typeParameters === "") return { declared: "", given: "" };
  // A parameter's constraint may name another export.
  const qualified = typeParameters.replace(/\w+/g, (word) => (exports.has(word) ? `r.${word}` : word));
  return { declared: `<${qualified}>`, given: `<${typeParameters.replace(/ (extends|=) [^,]*/g, "")}>` };
}

/** Adds the source to each `export type { Name };` of an imported type. */
function withSourcesOfReexports(declarations: string): string {
  return declarations.replace(/^export type \{ (\w+) \};$/gm, (line: string, name: string) => {
    const source = new RegExp(`^import .*\\b${name}\\b.* from ("[^"]+");$`, "m").exec(declarations)?.[1];
    return source === undefined ? line : `export type { ${name} } from ${source};`;
  });
}

const METHOD = /^( {4}(?:static |abstract )*)(?!constructor\b)([\w$]+|\[[\w.]+\])(\??)(?=[<(])/;

/**
 * The same types, but so that those of another version can be assigned where they are compatible, and only there:
 *
 * - Private members are left out: with them no class is assignable to one that was declared elsewhere.
 *   Protected ones, which a subclass may use, become public for the same reason.
 * - Methods become properties: the compiler lets a method take less than the one that it stands for.
 */
export function comparable(declarations: string): string {
  const lines: string[] = [];
  let depth = 0;
  const code = declarations.replace(/\/\*.*?\*\//gs, "").replace(/^( {4})protected /gm, "$1");
  for (const line of code.split("\n")) {
    if (/^ {4}(private |#private)/.test(line)) continue;
    const isMethod = depth === 0 && METHOD.test(line);
    let changed = isMethod ? line.replace(METHOD, "$1$2$3: { ") : line;
    if (isMethod || depth > 0) {
      depth += bracketsIn(line);
      if (depth === 0) changed += " };";
    }
    lines.push(changed);
  }
  return lines.join("\n");
}

/** Opened and not closed again. */
function bracketsIn(line: string): number {
  const code = line.replace(/=>/g, "");
  return (code.match(/[({[]/g)?.length ?? 0) - (code.match(/[)}\]]/g)?.length ?? 0);
}

/** Sets of codes that say what went wrong. A later version may have more of them; programs have to expect that. */
const CODES =
  /^export (declare const KvStatus:|type \w+ErrorCode =)(\s*\{.*?^\}|(?:\s*\|?\s*(?:"\w+"|\w+))+);$/gms;

/** @returns the members of each set in declarations that are `comparable`, by the head of its declaration */
export function codesIn(declarations: string): [head: string, members: string][] {
  return [...declarations.matchAll(CODES)].map(([, head, members]) => [head!, ownCodes(head!, members!)]);
}

/** Without those of other sets, which are looked at by themselves. */
function ownCodes(head: string, members: string): string {
  return head.startsWith("type") ? (members.match(/"\w+"/g) ?? ["never"]).join(" | ") : members;
}

export function withCodes(declarations: string, more: ReadonlyMap<string, string>): string {
  return declarations.replace(CODES, (whole: string, head: string, members: string) => {
    const joined = head.startsWith("type") ? "|" : "&";
    return more.has(head) ? `export ${head}${members} ${joined} (${more.get(head)});` : whole;
  });
}
