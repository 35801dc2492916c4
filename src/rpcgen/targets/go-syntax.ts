/** Formats Go statements as lines of text. */

export const indent = (lines: readonly string[]): string[] => lines.map((line) => line && `\t${line}`);
export const block = (head: string, lines: readonly string[]): string[] => [
  `${head} {`,
  ...indent(lines),
  "}",
];
