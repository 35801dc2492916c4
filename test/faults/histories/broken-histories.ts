import type { BrokenHistory } from "./broken-history.ts";
import { BROKEN_READS } from "./broken-reads.ts";
import { BROKEN_WRITES } from "./broken-writes.ts";

/** Histories broken by hand, each in one way. */
export const BROKEN_HISTORIES: readonly BrokenHistory[] = [...BROKEN_READS, ...BROKEN_WRITES];
