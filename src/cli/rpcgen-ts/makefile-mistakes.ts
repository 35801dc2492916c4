/** Warnings for command lines that succeed, but do not do what a Makefile's rule expects. */

import { extname } from "node:path";
import type { Command } from "commander";
import type { RpcgenFlags } from "./flags.ts";

const LANGUAGES: Readonly<Record<string, RpcgenFlags["target"] | "c">> = {
  ".ts": "typescript",
  ".py": "python",
  ".go": "go",
  ".c": "c",
  ".h": "c",
};

/** Returns a warning if the name of the output file belongs to another language than its code. */
export function languageWarning({ output, target }: RpcgenFlags): string | undefined {
  const language = LANGUAGES[extname(output ?? "").toLowerCase()];
  if (language === undefined || language === target) return undefined;
  const advice = language === "c" ? "use the standard rpcgen for C" : `pass --target ${language}`;
  return `warning: the code for ${output} is generated for the target ${target}; ${advice}`;
}

/** Rejects what looks like the standard rpcgen's command for a header file, for which commander would print the help. */
export function rejectHeaderRule(program: Command, args: readonly string[]): void {
  if (args.length > 1 && !args.includes("--help"))
    program.error("error: -h asks for the help; for the equivalent of rpcgen -h, pass --types-only");
}
