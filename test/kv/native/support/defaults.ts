/** The parts of a component that a test has no interest in. They describe a healthy server with nothing else to do. */

import type { HandlerContext } from "../../../../src/kv/native/handlers/context.ts";
import { warmReads } from "./warm-reads.ts";

export const AMPLE_MEMORY = { hasRoomForCopy: true, hasRoomForAnotherCopy: true };

export const CHECKPOINTER_DEFAULTS = {
  images: { poll(): void {}, savedRevision: Number.POSITIVE_INFINITY as number },
  random: { identifier: (): number => 0 },
  savedElsewhere: (): number => 0,
  lacksRoom: (): boolean => false,
  readCount: (): number => 0,
  isBeingRead: (): boolean => false,
  closeIdleSnapshots(): void {},
  onDone(): void {},
  wake(): void {},
};

/** A context for the handlers that only read the store. */
export function readingContext(
  parts: Pick<HandlerContext, "machine" | "limits" | "searches">,
): HandlerContext {
  const header = { membership: { clusterId: 1, self: { server: 1 } }, raft: { term: 1 } };
  return { ...header, late: warmReads(parts.machine), ...parts } as HandlerContext;
}
