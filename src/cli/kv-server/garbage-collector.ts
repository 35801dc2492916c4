import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

export interface CollectionOptions {
  readonly type: "minor" | "major";
  readonly flavor?: "last-resort";
}

let collect: ((options: CollectionOptions) => void) | undefined;

/** Runs V8's garbage collector, which makes a full collection by default. */
export function collectGarbage(options: CollectionOptions = { type: "major" }): void {
  if (collect === undefined) {
    // V8 gives its collector only to the contexts that are created after this flag is set.
    setFlagsFromString("--expose-gc");
    collect = runInNewContext("gc");
  }
  collect!(options);
}
