import type { Steps } from "../../../../base/steps.ts";
import type { KeyIndex } from "./key-index.ts";

/** The keys that one step visits, which takes about a millisecond. */
const SLICE_KEYS = 1000;
const FIRST_KEY = new Uint8Array(0);

/** Visits each key that has a record after `revision` once, deleted or not. The index can change between the steps. */
export function* visitChangedKeys(
  index: KeyIndex,
  revision: number,
  visit: (ref: number) => void,
): Steps<void> {
  for (let end: Uint8Array | undefined; ; yield) {
    let looked = 0;
    index.walkChangedBack(FIRST_KEY, end, revision, (ref) => {
      if (index.entries.recordRevision(ref) > revision) visit(ref);
      if (++looked < SLICE_KEYS) return true;
      end = index.entries.key(ref).slice();
      return false;
    });
    if (looked < SLICE_KEYS) return;
  }
}
