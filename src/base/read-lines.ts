import type { Readable } from "node:stream";

/**
 * Calls `onLine` for each line of a UTF-8 stream, including a last line without an ending. Only a line feed ends a line.
 * `node:readline` also ends one at U+2028 and U+2029, which `JSON.stringify` does not escape.
 */
export function readLines(input: Readable, onLine: (line: string) => void): void {
  let begun = "";
  input.setEncoding("utf8");
  input.on("data", (text: string) => {
    const lines = text.split("\n");
    lines[0] = begun + lines[0];
    begun = lines.pop()!;
    for (const line of lines) onLine(line);
  });
  input.on("end", () => {
    if (begun !== "") onLine(begun);
  });
}
