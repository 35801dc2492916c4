import { LineError, type Remedy } from "../line-error.ts";

/** Returns the error for invalid JSON or YAML. It also names what copying from a web page left in the file. */
export function syntaxError(text: string, line: number, problem: string, remedy?: Remedy): LineError {
  const lines = text.split("\n", line);
  const failedLine = lines.at(-1)!;
  const causes = [problem];
  if (lines.some((one) => one.startsWith("```"))) causes.push("remove the Markdown fences (```)");
  if (failedLine.includes("\u00a0")) causes.push("the line has a no-break space");
  if (/[\u201c\u201d]/.test(failedLine)) causes.push("the line has typographic quotes");
  return new LineError(line, causes.join("; "), remedy);
}
