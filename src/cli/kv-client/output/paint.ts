import type { Output } from "../command-io.ts";

export type Style = "bold" | "red" | "green" | "yellow" | "blue" | "cyan";

/** Colours text, if the output is a terminal that supports colours and NO_COLOR is not set (no-color.org). */
export function paint(output: Output, style: Style | undefined, text: string): string {
  const { NO_COLOR = "", TERM } = process.env;
  const isPlain = style === undefined || !output.isTerminal || NO_COLOR !== "" || TERM === "dumb";
  if (isPlain) return text;
  // Node's own check of the stream would let FORCE_COLOR put escape codes into keys that a script reads from a pipe.
  return process.getBuiltinModule("node:util").styleText(style, text, { validateStream: false });
}
