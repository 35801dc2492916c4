import { lacksFiles } from "../../../base/shortage.ts";
import type { Clock } from "../../platform/ports.ts";

const PROBE_EVERY_MS = 2_000;

/**
 * Returns a function that reports whether the process has run out of file descriptors. This needs a probe, because
 * Node.js closes the connections that it cannot accept without reporting an error.
 */
export function watchForLackOfFiles(clock: Pick<Clock, "nowMs">): () => boolean {
  let isLacking = false;
  let nextMs = Number.NEGATIVE_INFINITY;
  return () => {
    if (clock.nowMs() >= nextMs) {
      nextMs = clock.nowMs() + PROBE_EVERY_MS;
      isLacking = lacksFiles();
    }
    return isLacking;
  };
}
