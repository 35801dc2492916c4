/** Finds the functions of a source file, and makes each of them record that it has run. */

import { parse } from "@babel/parser";
import { type Function as FunctionNode, isFunction, type Node, traverse } from "@babel/types";

export interface SourceFunction {
  readonly line: number;
  /** Undefined for a callback. */
  readonly name: string | undefined;
  /** The number of the function that contains this one. */
  readonly within: number | undefined;
}

export interface Instrumented {
  /** Every line of the source keeps its number. */
  readonly text: string;
  /** In the order of their numbers. */
  readonly functions: readonly SourceFunction[];
}

interface Insertion {
  readonly at: number;
  readonly text: string;
}

/**
 * The file of marks has one byte for each function. A mark is written at once, because many tests kill their servers. A
 * process reads the file first, so it writes only the marks that are new.
 */
function recorderFor(marksFile: string): string {
  const path = JSON.stringify(marksFile);
  return `
function markAsRun(number: number): void {
  const global = globalThis as any;
  if (global.sundialMarks === null || global.sundialMarks?.[number] === 1) return;
  try {
    const fs = global.process.getBuiltinModule("node:fs");
    global.sundialMarks ??= fs.readFileSync(${path});
    if (global.sundialMarks[number] === 1) return;
    const descriptor = fs.openSync(${path}, "r+");
    fs.writeSync(descriptor, Uint8Array.of(1), 0, 1, number);
    fs.closeSync(descriptor);
    global.sundialMarks[number] = 1;
  } catch (error) {
    // A virtual machine has no such file. After other errors, such as a lack of descriptors, the next call tries again.
    if ((error as any).code === "ENOENT") global.sundialMarks = null;
  }
}
`;
}

function nameOf(node: FunctionNode, parent: Node | undefined, source: string): string | undefined {
  const textOf = ({ start, end }: Node): string => source.slice(start!, end!);
  if ("key" in node) return textOf(node.key);
  if ("id" in node && node.id) return node.id.name;
  if (parent?.type === "VariableDeclarator") return textOf(parent.id);
  if (parent !== undefined && "key" in parent) return textOf(parent.key);
  return undefined;
}

/** @param firstNumber  the number of the file's first function, which is its place in `marksFile` */
export function instrument(source: string, firstNumber: number, marksFile: string): Instrumented {
  const functions: SourceFunction[] = [];
  const insertions: Insertion[] = [];
  const open: number[] = [];
  traverse(parse(source, { sourceType: "module", plugins: ["typescript"] }), {
    enter(node, ancestors) {
      if (!isFunction(node)) return;
      const number = firstNumber + functions.length;
      const name = nameOf(node, ancestors.at(-1)?.node, source);
      functions.push({ line: node.loc!.start.line, name, within: open.at(-1) });
      open.push(number);
      const start = node.body.start!;
      if (node.body.type === "BlockStatement")
        insertions.push({ at: start + 1, text: `markAsRun(${number});` });
      else insertions.push({ at: start, text: `(markAsRun(${number}), ` });
    },
    exit(node) {
      if (!isFunction(node)) return;
      open.pop();
      if (node.body.type !== "BlockStatement") insertions.push({ at: node.body.end!, text: ")" });
    },
  });
  if (functions.length === 0) return { text: source, functions };

  let [text, copied] = ["", 0];
  for (const insertion of insertions.toSorted((a, b) => a.at - b.at)) {
    text += source.slice(copied, insertion.at) + insertion.text;
    copied = insertion.at;
  }
  return { text: text + source.slice(copied) + recorderFor(marksFile), functions };
}
