import { LateResult } from "../../../oncrpc/late-result.ts";
import {
  KV_LOG_LOCKS,
  KV_LOG_VALUES,
  KV_WATCH_NO_VALUES,
  type KvEvent,
  type KvLogArgs,
  type KvLogEntry,
  type KvLogOk,
  type KvLogRes,
  KvStatus,
} from "../../gen/kv.ts";
import { RESULT_BYTES_MAX } from "../../protocol/arguments.ts";
import { STAMP_LEVEL } from "../../protocol/feature-level.ts";
import type { KvHandlers } from "../../protocol/handlers.ts";
import { PAIR_BYTES } from "../../protocol/model/events.ts";
import { bytesOf, type LocatedKey } from "../../protocol/model/pairs.ts";
import { spanMatcher } from "../../protocol/model/span-index.ts";
import { logEntryBytes, logLimitOf, needsStamps, STAMP_BYTES } from "../../protocol/model/stamps.ts";
import { refusal } from "../../protocol/refusal.ts";
import type { Change } from "../../record-format/change-codec.ts";
import { isLeap } from "../../record-format/leap.ts";
import { changesLockEntry } from "../state/lock-entries.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { pairOf, revisionFor as shownRevision } from "../store/change.ts";
import { StoreDamagedError } from "../store/format/errors.ts";
import { answerHeader } from "./answer-header.ts";
import { INSTALLING_SNAPSHOT, type PairAnswerParts, revisionFor } from "./pairs.ts";
import { stampOf } from "./stamps.ts";
import { eventOf } from "./watch-events.ts";

/** A call stops after the revision in which it has examined this many changes, or read this many bytes. */
const EXAMINED_MAX = 2_000;
const READ_BYTES_MAX = 4 << 20;

/** Returns the handler that lists revisions, newest first. */
export function logAnswers(parts: PairAnswerParts): Pick<KvHandlers, "log"> {
  return {
    log: (args) => new LateResult(() => ({ header: answerHeader(parts), result: logOf(parts, args) })),
  };
}

function logOf({ machine, limits }: PairAnswerParts, args: KvLogArgs): KvLogRes["result"] {
  if (machine.isInstalling) return refusal(KvStatus.KV_UNAVAILABLE, INSTALLING_SNAPSHOT);
  if (args.revision > machine.revision) return refusal(KvStatus.KV_FUTURE_REVISION);
  if (needsStamps(args) && machine.featureLevel < STAMP_LEVEL) return refusal(KvStatus.KV_NO_STAMPS);
  return { status: KvStatus.KV_OK, ok: new LogWalk(machine, args).page(limits.rangeBytes) };
}

/** The revisions that a call may report: those after `after`, up to `newest`. */
interface Bounds {
  readonly newest: number;
  readonly after: number;
  /** Whether `after` is the limit of the known history, and not the caller's choice. */
  readonly cutOff: boolean;
}

function boundsOf(machine: StateMachine, args: KvLogArgs): Bounds {
  const { stamps, revision: latest, store } = machine;
  const revisionAt = (timeMs: number): number => stamps.revisionAt(timeMs, latest) ?? 0;
  const unstamped = stamps.clock.start?.revision ?? latest;
  const known = Math.max(store.oldestRevision, needsStamps(args) ? unstamped : 0);
  const wanted = Math.max(args.after, args.sinceMs === null ? 0 : revisionAt(args.sinceMs - 1));
  const asked = Math.min(args.revision || latest, args.untilMs === null ? latest : revisionAt(args.untilMs));
  const newest = asked > known ? revisionFor(machine, asked) : asked;
  return { newest, after: Math.max(known, wanted), cutOff: known > wanted };
}

/** Walks backwards through the history for one call of KV_LOG. */
class LogWalk {
  private readonly machine: StateMachine;
  private readonly args: KvLogArgs;
  private readonly bounds: Bounds;
  private readonly isInSpans: (key: Uint8Array) => boolean;
  /** If the call names a single key, the key index leads from each of its changes to the previous one. */
  private readonly onlyKey: LocatedKey | undefined;
  /** The newest record that has not been examined. */
  private at: number;
  private examined = 0;
  private readBytes = 0;

  constructor(machine: StateMachine, args: KvLogArgs) {
    this.machine = machine;
    this.args = args;
    this.bounds = boundsOf(machine, args);
    this.at = this.bounds.newest;
    this.isInSpans = spanMatcher(args.spans);
    const { start, end } = args.spans[0]!;
    const isOneKey = args.spans.length === 1 && end.length > 0 && Buffer.compare(start, end) === 0;
    this.onlyKey = isOneKey ? machine.store.locate(start) : undefined;
  }

  /** Collects as many entries as fit into `limitBytes`, and at least one if it finds any. */
  page(limitBytes: number): KvLogOk {
    const entries: KvLogEntry[] = [];
    const limit = logLimitOf(this.args);
    let bytes = 0;
    while (this.at > this.bounds.after) {
      const isTired = this.examined >= EXAMINED_MAX || this.readBytes >= READ_BYTES_MAX;
      if (isTired) return { entries, next: this.at, cutOff: false };
      const entry = this.step();
      if (entry === undefined) continue;
      bytes += logEntryBytes(entry);
      if (entries.length === limit || (entries.length > 0 && bytes > limitBytes))
        return { entries, next: entry.revision, cutOff: false };
      entries.push(entry);
    }
    return { entries, next: 0, cutOff: this.bounds.cutOff };
  }

  /** Moves past at least one revision, and returns its entry if it matches the call. */
  private step(): KvLogEntry | undefined {
    const { store, stamps } = this.machine;
    const { onlyKey, args } = this;
    const record = onlyKey === undefined ? this.at : store.lastChangeAt(onlyKey, this.at);
    this.examined += 1;
    this.at = record;
    if (record <= store.oldestRevision) return undefined;
    if (args.user !== "") {
      const run = stamps.runOf(record);
      if (run?.author !== args.user) {
        this.at = (run?.firstRecord ?? 1) - 1;
        return undefined;
      }
    }
    const changes = this.takeChanges(record);
    const wanted = changes.filter((change) => this.isWanted(change));
    if (wanted.length === 0) return undefined;
    const revision = shownRevision(wanted[0]!);
    if (revision <= this.bounds.after) return undefined;
    return { revision, stamp: stampOf(stamps.runOf(record)), events: this.eventsOf(wanted) };
  }

  /** Reads a record and, unless the call names a single key, the earlier records of its transaction. */
  private takeChanges(record: number): Change[] {
    const { changes } = this.machine.store;
    const last = this.read(record);
    if (last === undefined) {
      this.at = changes.lastBeforeGap(record);
      return [];
    }
    const first = record - (last.together?.before ?? 0);
    this.at = first - 1;
    if (this.onlyKey !== undefined) return [last];
    return [...Array.from({ length: record - first }, (_, at) => this.read(first + at)!), last];
  }

  /** Reads a record. Returns undefined if a restore has skipped its revision. */
  private read(record: number): Change | undefined {
    const { changes } = this.machine.store;
    const change = changes.at(record);
    if (change === undefined && changes.leapOver(record) === undefined)
      throw new StoreDamagedError(changes.path, record, "the record is missing");
    this.examined += change?.together === undefined ? 0 : 1;
    this.readBytes += change === undefined ? 0 : bytesOf(pairOf(change));
    return change;
  }

  private isWanted(change: Change): boolean {
    if (isLeap(change) || !this.isInSpans(change.key)) return false;
    return (this.args.flags & KV_LOG_LOCKS) !== 0 || !changesLockEntry(this.machine, change);
  }

  /** Converts the changes of one revision. It leaves out the previous pairs that would not fit into a response. */
  private eventsOf(changes: readonly Change[]): KvEvent[] {
    if ((this.args.flags & KV_LOG_VALUES) === 0)
      return changes.map((change) => eventOf(change, null, KV_WATCH_NO_VALUES));
    let room = changes.reduce(
      (left, change) => left - PAIR_BYTES - bytesOf(pairOf(change)),
      RESULT_BYTES_MAX - STAMP_BYTES,
    );
    return changes.map((change) => {
      const previous = room > 0 ? (this.machine.store.get(change.key, change.revision - 1) ?? null) : null;
      if (previous !== null) room -= PAIR_BYTES + bytesOf(previous);
      return eventOf(change, room >= 0 ? previous : null, 0);
    });
  }
}
