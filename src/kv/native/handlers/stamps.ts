import { LateResult } from "../../../oncrpc/late-result.ts";
import {
  type KvAuthor,
  KvAuthorKind,
  type KvKeyAt,
  type KvRevisionAtRes,
  type KvStamp,
  type KvStampsRes,
  KvStatus,
} from "../../gen/kv.ts";
import { HISTORY_COMPACTED } from "../../protocol/frozen-texts.ts";
import type { KvHandlers } from "../../protocol/handlers.ts";
import { UNKNOWN_STAMP } from "../../protocol/model/stamps.ts";
import { refusal } from "../../protocol/refusal.ts";
import { isLeap, leapTimeMs, mayBeLeap } from "../../record-format/leap.ts";
import { type Author, EXPIRY, type StampGroup } from "../state/stamps/stamp-page.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { answerHeader } from "./answer-header.ts";
import type { HandlerContext } from "./context.ts";
import { earliestTimeMs } from "./history-reach.ts";
import { readerOf } from "./late-reads.ts";
import { INSTALLING_SNAPSHOT } from "./pairs.ts";

/** How far a client's clock may be ahead before its "now" counts as the future. */
const SKEW_MS = 2_000;

/** Returns the handlers that look up the stamps of keys, and the revision for a time. */
export function stampAnswers(parts: HandlerContext): Pick<KvHandlers, "stamps" | "revisionAt"> {
  return {
    stamps: ({ keys }) =>
      new LateResult(() => ({ header: answerHeader(parts), result: stampsOf(parts.machine, keys) })),
    revisionAt: ({ timeMs }, context) =>
      parts.machine.store.cold.read(readerOf(context), () => ({
        header: answerHeader(parts),
        result: revisionAt(parts, timeMs),
      })),
  };
}

/** Converts a group to its form on the wire. A record without a group has an unknown stamp. */
export function stampOf(group: StampGroup | undefined): KvStamp {
  return group === undefined ? UNKNOWN_STAMP : { timeMs: group.timeMs, author: wireAuthorOf(group.author) };
}

function wireAuthorOf(author: Author): KvAuthor {
  if (typeof author === "string") return { kind: KvAuthorKind.KV_AUTHOR_USER, user: author };
  return author === EXPIRY ? { kind: KvAuthorKind.KV_AUTHOR_EXPIRY } : UNKNOWN_STAMP.author;
}

function stampsOf(machine: StateMachine, keys: readonly KvKeyAt[]): KvStampsRes["result"] {
  const { store, stamps } = machine;
  if (machine.isInstalling) return refusal(KvStatus.KV_UNAVAILABLE, INSTALLING_SNAPSHOT);
  if (keys.some(({ revision }) => revision > store.revision)) return refusal(KvStatus.KV_FUTURE_REVISION);
  const { oldestRevision } = store;
  const stampAt = ({ key, revision }: KvKeyAt): KvStamp => {
    const located = store.locate(key);
    const record = store.lastChangeAt(located, revision || store.revision);
    // In compacted history, all servers have only the value that is visible at the oldest revision.
    const isKept = record > oldestRevision || store.recordAt(located, oldestRevision) === record;
    return stampOf(isKept ? stamps.groupOf(record) : undefined);
  };
  return { status: KvStatus.KV_OK, stamps: keys.map(stampAt) };
}

/** Returns the revision that was current at a time, or the reason why it is unknown. */
export function revisionAt(
  { machine, stamper }: Pick<HandlerContext, "machine" | "stamper">,
  timeMs: number,
): KvRevisionAtRes["result"] {
  const { store, stamps } = machine;
  if (machine.isInstalling) return refusal(KvStatus.KV_UNAVAILABLE, INSTALLING_SNAPSHOT);
  if (!machine.recordsStamps) return refusal(KvStatus.KV_NO_STAMPS);
  const nowMs = Math.max(stamper.nowMs(), stamps.clock.latestMs);
  if (timeMs > nowMs + SKEW_MS)
    return refusal(
      KvStatus.KV_FUTURE_REVISION,
      `that time is in the future; the cluster's time is ${timeText(nowMs)}`,
    );
  const revision = stamps.revisionAt(timeMs, store.revision) ?? 0;
  if (revision === 0 || revision < store.oldestRevision)
    return refusal(KvStatus.KV_COMPACTED, whyTooEarly(machine));
  const isBeforeRestore = isRestore(machine, revision) && timeMs < leapTimeMs(revision);
  return isBeforeRestore
    ? revisionBeforeRestore(machine, revision, timeMs)
    : { status: KvStatus.KV_OK, revision };
}

/** Whether a readable revision is the leap of a restore. The record of the oldest revision may be gone. */
function isRestore({ store }: StateMachine, revision: number): boolean {
  if (!mayBeLeap(revision)) return false;
  const record = store.changes.at(revision);
  return record === undefined || isLeap(record);
}

/** Resolves a time from a backup's last change until its restore. Only the moment of that change is known. */
function revisionBeforeRestore(
  { store, stamps }: StateMachine,
  leap: number,
  timeMs: number,
): KvRevisionAtRes["result"] {
  const lastMs = stamps.groupOf(leap)?.timeMs ?? stamps.clock.start!.timeMs;
  if (timeMs === lastMs && leap > store.oldestRevision)
    return { status: KvStatus.KV_OK, revision: store.changes.lastBeforeGap(leap - 1) };
  return refusal(
    KvStatus.KV_COMPACTED,
    `the state at that time is unknown: the cluster was later restored from a backup whose last change was at ${timeText(lastMs)}; use that time, or revision ${leap}, for the restored state`,
  );
}

/** Explains why a time is before the history, and names the earliest time that has a revision. */
function whyTooEarly(machine: StateMachine): string {
  const { store } = machine;
  const { start } = machine.stamps.clock;
  const earliestMs = earliestTimeMs(machine);
  if (start === undefined || earliestMs === undefined) return "no change with a time has been recorded yet";
  const earliest = `the earliest time that can be read is ${timeText(earliestMs)}`;
  if (store.oldestRevision > start.revision) return `${HISTORY_COMPACTED}: ${earliest}`;
  if (start.revision === 0) return `that time is before the store's first change; ${earliest}`;
  return `the cluster did not yet record the times of changes then; ${earliest}`;
}

function timeText(timeMs: number): string {
  return new Date(timeMs).toISOString();
}
