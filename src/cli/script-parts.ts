/** The layout of a program's bundle: one file with several parts, which V8 compiles separately. */

/** Starts the line with a part's name and index. It is white space in JavaScript, and no part contains it. */
const FORM_FEED = "\f";

/** The text of a function, which `load-script.ts` calls. */
export interface ScriptPart {
  readonly name: string;
  /** The position in the bundle. The part at 0 is the program, which requires the others. */
  readonly index: number;
  readonly source: Buffer;
}

/** Returns the name of a part in stack traces. The first part starts where the file does, so it has the file's name. */
export function filenameOf(bundleName: string, { name, index }: ScriptPart): string {
  return index === 0 ? bundleName : `${bundleName}#${name}`;
}

export function joinParts(parts: readonly { readonly name: string; readonly text: string }[]): string {
  const unfit = parts.find(({ text }) => text.includes(FORM_FEED));
  if (unfit !== undefined) throw new Error(`${unfit.name} contains a form feed; write it as an escape`);
  return parts.map(({ name, text }, index) => `${markOf(name)}${index}\n${text}\n`).join("");
}

export function splitParts(bundle: Buffer): ScriptPart[] {
  const parts: ScriptPart[] = [];
  for (let start = 0; start < bundle.length; start += parts.at(-1)!.source.length)
    parts.push(partAt(bundle, start));
  return parts;
}

/** Returns the part with this name, if the bundle has one. */
export function findPart(bundle: Buffer, name: string): ScriptPart | undefined {
  const start = bundle.indexOf(markOf(name));
  return start === -1 ? undefined : partAt(bundle, start);
}

export function partAt(bundle: Buffer, start: number): ScriptPart {
  const end = bundle.indexOf(FORM_FEED, start + 1);
  const source = bundle.subarray(start, end === -1 ? bundle.length : end);
  const [, name = "", index] = source.toString("latin1", 0, source.indexOf("\n")).split(" ");
  return { name, index: Number(index), source };
}

function markOf(name: string): string {
  return `${FORM_FEED}// ${name} `;
}
