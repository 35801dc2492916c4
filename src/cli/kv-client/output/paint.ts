import type { Output } from "../command-io.ts";

const CODES = { bold: 1, red: 31, green: 32, yellow: 33, blue: 34, cyan: 36 } as const;
export type Style = keyof typeof CODES;

/** Colours text, if the output is a terminal that supports colours and NO_COLOR is not set (no-color.org). */
export function paint(output: Output, style: Style | undefined, text: string): string {
  const { NO_COLOR = "", TERM } = process.env;
  const isPlain = style === undefined || !output.isTerminal || NO_COLOR !== "" || TERM === "dumb";
  return isPlain ? text : `\x1b[${CODES[style]}m${text}\x1b[0m`;
}
