import type { ConfigurationEntry } from "../../../raft/index.ts";
import type { HardState, LogIndex } from "../../../raft/types.ts";
import type { Random } from "../../platform/ports.ts";
import type { LogReach } from "./recovery.ts";
import type { FreeBytes } from "./spare-segment.ts";

export interface LogOptions {
  readonly random: Random;
  /** Returns the disk's free space, which is checked before a segment is preallocated. Default: it is unknown. */
  readonly freeBytes?: FreeBytes;
  /** Bytes in a segment. Default: 16 MiB. */
  readonly segmentBytes?: number;
  /**
   * The size of a new log's first segment. Default: `segmentBytes`. Later segments must be large enough for everything
   * that a server accepts before it learns that the disk is full.
   */
  readonly firstSegmentBytes?: number;
  /**
   * Beyond this many bytes, durable entries are evicted from memory and read from disk on demand. Default: 16
   * MiB.
   */
  readonly tailLimitBytes?: number;
  /** The size limit of a log frame, beyond which appends start a new frame. Default: a sixteenth of a segment. */
  readonly frameLimitBytes?: number;
  /**
   * The store holds everything up to this position. If the log lacks the entry there, it discards its contents and
   * restarts after the position. Pass null if the position is not known yet. A truncated log is then left untouched,
   * and must be reopened before anything is appended.
   */
  readonly reach?: LogReach | null;
  /** Whether to fail instead of creating a new log if the directory has none. Default: false. */
  readonly isExpected?: boolean;
}

/** The options that depend on the state of the data directory. The log's owner supplies the rest. */
export type LogOpening = Pick<LogOptions, "reach" | "isExpected">;

/** The content of the log when it was opened. */
export interface RecoveredLog {
  readonly hardState: HardState;
  /** The configuration entries in the log, in index order. */
  readonly configurations: readonly ConfigurationEntry[];
  readonly firstIndex: LogIndex;
  readonly lastIndex: LogIndex;
  /** Bytes of an unfinished or damaged last frame that were erased. */
  readonly tornBytes: number;
  /** The last file is too short, or its last frame is damaged. A crash causes neither. */
  readonly hasLostEnd: boolean;
}
