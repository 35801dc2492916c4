import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./child-programs.ts";

/** A small change of a source file that makes it wrong, for tests of tests. */
export interface Mutation {
  /** From the root of the repository. */
  readonly file: string;
  /** Must stand in the file exactly once. */
  readonly find: string;
  readonly replace: string;
}

/**
 * What the file would say with the change; the file itself stays as it is.
 * @throws Error when the text that is to be changed does not stand there exactly once
 */
export function mutated(
  { file, find, replace }: Mutation,
  text: string = readFileSync(join(ROOT, file), "utf8"),
): string {
  const parts = text.split(find);
  if (parts.length !== 2) throw new Error(`"${find}" stands ${parts.length - 1} times in ${file}, not once`);
  return parts.join(replace);
}
