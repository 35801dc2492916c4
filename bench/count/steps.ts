import type { Profiler } from "node:inspector";
import { parseAst } from "rollup/parseAst";

/** Nodes that only group or name other nodes. Whether a program has them is a matter of style. */
const FREE_NODES: ReadonlySet<string> = new Set([
  "Program",
  "BlockStatement",
  "ExpressionStatement",
  "VariableDeclaration",
  "VariableDeclarator",
  "Identifier",
  "PrivateIdentifier",
  "ThisExpression",
  "Literal",
]);

/**
 * Converts V8's block coverage of one script to steps. A step is one execution of a node of the syntax tree, such as
 * an operator, a property access, a call or a branch. Names, comments and formatting make no difference.
 */
export class ScriptSteps {
  /** For each offset in the source, the number of nodes that start before it. */
  private readonly nodesBefore: Uint32Array;

  constructor(source: string) {
    this.nodesBefore = new Uint32Array(source.length + 1);
    this.mark(parseAst(source, { allowReturnOutsideFunction: true }));
    for (let at = 1; at <= source.length; at++) this.nodesBefore[at]! += this.nodesBefore[at - 1]!;
  }

  /** Returns the steps that the script's functions have executed, by function name. */
  byFunction(functions: readonly Profiler.FunctionCoverage[]): Map<string, number> {
    const ranges = functions
      .flatMap(({ functionName, ranges }) => ranges.map((range) => ({ ...range, functionName })))
      .sort((a, b) => a.startOffset - b.startOffset || b.endOffset - a.endOffset);
    const steps = new Map<string, number>();
    const add = ({ functionName, count }: (typeof ranges)[number], nodes: number): void => {
      if (count > 0) steps.set(functionName, (steps.get(functionName) ?? 0) + count * nodes);
    };
    // Ranges are nested, and a node has the count of the innermost range that contains it.
    const enclosing: typeof ranges = [];
    for (const range of ranges) {
      while (enclosing.length > 0 && enclosing.at(-1)!.endOffset <= range.startOffset) enclosing.pop();
      const nodes = this.nodesIn(range);
      add(range, nodes);
      if (enclosing.length > 0) add(enclosing.at(-1)!, -nodes);
      enclosing.push(range);
    }
    return steps;
  }

  private nodesIn({ startOffset, endOffset }: Profiler.CoverageRange): number {
    const last = this.nodesBefore.length - 1;
    return this.nodesBefore[Math.min(endOffset, last)]! - this.nodesBefore[startOffset]!;
  }

  private mark(node: object): void {
    const { type, start } = node as { type?: string; start?: number };
    if (type !== undefined && start !== undefined && !FREE_NODES.has(type)) this.nodesBefore[start + 1]! += 1;
    for (const child of Object.values(node))
      if (typeof child === "object" && child !== null) this.mark(child);
  }
}
