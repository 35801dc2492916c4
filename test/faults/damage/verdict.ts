import { basename } from "node:path";
import type { Damage } from "./damage-case.ts";

/** What became of a case. */
export interface Verdict {
  /**
   * `unharmed`: the server has all that it had. `behind`: the end of its log is lost like that of a write that was never
   * finished, and it gets it from the others. `refused`: it does not start, and names file and place. `wrong`: it says
   * what is not true, or does not say what is damaged. `crashed`: it ended without a word.
   */
  readonly outcome: "unharmed" | "behind" | "refused" | "wrong" | "crashed";
  readonly part: Damage["part"];
  readonly text: string;
}

export type Finding = Pick<Verdict, "outcome" | "text">;

/** Records are named by their revision, and sessions by their id: where LMDB has put them, nobody knows any more. */
const PLACE = /(byte|revision|page|key) \d+|session [0-9a-f]+/;

/** Whether a message says what is damaged. Of identity.json there is no more to say than that it is. */
export function namesPlace(message: string, { file, part }: Pick<Damage, "file" | "part">): boolean {
  const [, problem] = message.split(basename(file));
  return problem !== undefined && (part === "identity" || PLACE.test(problem));
}
