import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc") as () => void;

/** Whether anything still keeps the target in memory after a full garbage collection. */
export async function isRetained(reference: WeakRef<object>): Promise<boolean> {
  // A WeakRef keeps its target until the end of the turn in which it was created or read.
  await setImmediate();
  collectGarbage();
  return reference.deref() !== undefined;
}
