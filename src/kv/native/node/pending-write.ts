import type { PendingResult } from "../../../oncrpc/pending-result.ts";
import type { Term } from "../../../raft/index.ts";
import { KvStatus } from "../../gen/kv.ts";
import type { KvCall } from "../../protocol/procedures.ts";
import { refusal } from "../../protocol/refusal.ts";
import type { WriteResult } from "../state/writes.ts";

/**
 * The answer to a write: computed here, or by the leader to which the call was handed (its reply, as it
 * came).
 */
export type WriteAnswer = WriteResult | Uint8Array;

/** A write whose client waits. */
export interface PendingWrite {
  readonly procedure: KvCall;
  /** See `Command`. */
  readonly rightsVersion: number;
  /** Each proposal stamps it with a time; the log gets a copy. */
  readonly command: Buffer;
  /** It carries a session, so it may be tried again though an earlier try may have been applied. */
  readonly exactlyOnce: boolean;
  readonly deadlineMs: number;
  /** By the time of day. */
  readonly takenAtMs: number;
  /** Gets what `reply` makes of the answer. */
  readonly result: Pick<PendingResult<unknown>, "resolve">;
  readonly reply: (answer: WriteAnswer) => unknown;
  /** In which term it was proposed here last; 0: it never was. */
  term: Term;
  /** An earlier try may have been applied. */
  uncertain: boolean;
}

export function answer(write: PendingWrite, answered: WriteAnswer): void {
  write.result.resolve(write.reply(answered));
}

export function giveUpUncertain(write: PendingWrite): void {
  write.uncertain = true;
  giveUp(write);
}

export function giveUp(write: PendingWrite): void {
  answer(write, refusal(uncertainOr(write, KvStatus.KV_UNAVAILABLE)));
}

export function giveUpBusy(write: PendingWrite): void {
  answer(write, refusal(uncertainOr(write, KvStatus.KV_BUSY)));
}

/** A refusal is only true when no earlier try may have been applied. */
export function uncertainOr<Status extends KvStatus>(
  write: PendingWrite,
  status: Status,
): Status | typeof KvStatus.KV_UNCERTAIN {
  return write.uncertain ? KvStatus.KV_UNCERTAIN : status;
}

/** What came out of the last try holds for all tries, also where an earlier one may have been applied. */
export function isTrueOf(write: PendingWrite, status: KvStatus): boolean {
  switch (status) {
    case KvStatus.KV_OK:
    case KvStatus.KV_NOT_FOUND:
    case KvStatus.KV_CONFLICT:
    case KvStatus.KV_INVALID:
    case KvStatus.KV_SEQUENCE_OLD:
      // By the session table, which would have known the earlier one, unless the client has gone on since.
      return true;
    default:
      // KV_SESSION_EXPIRED too: the earlier try may still come, behind a late write that opens the session.
      return !write.uncertain;
  }
}
