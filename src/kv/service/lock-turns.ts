import { encodeResult } from "../../oncrpc/late-result.ts";
import { decodeXdr, encodeXdr } from "../../xdr/index.ts";
import {
  KV_WATCH_NO_PUTS,
  KV_WATCH_NO_VALUES,
  type KvLockOk,
  type KvLockRes,
  KvStatus,
  type KvV1Handlers,
  kvLockResCodec,
  kvLockWaitArgsCodec,
} from "../gen/kv.ts";
import type { Clock } from "../ports.ts";
import { PROCEDURES } from "../procedures.ts";
import { isFirst } from "../state/locks.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { forwardedContext } from "./routes.ts";

/** A wait lasts at most this fraction of the place's time to live, so that the caller can renew in time. */
const WAIT_PART = 1 / 2;

/** A wait may end up to a sixteenth early, see KV_WATCH. */
const FULL_PART = 15 / 16;

/**
 * The waiting part of KV_LOCK_WAIT. A write to the log decides whether it is the caller's turn. If not, the
 * called server waits until the place ahead is freed, so each release wakes one caller. The server's own
 * store then shows whether the caller has the lock; every other case goes through the log again.
 */
export function waitForTurn(
  { lockWait, watch }: Pick<KvV1Handlers, "lockWait" | "watch">,
  {
    clock,
    machine,
  }: { readonly clock: Clock; readonly machine: Pick<StateMachine, "access" | "leases" | "store"> },
): KvV1Handlers["lockWait"] {
  return async (args, context) => {
    const waitMs = PROCEDURES.lockWait.waitMs!(args);
    if (waitMs === 0) return lockWait(args, context);
    const beganMs = clock.nowMs();
    // Copied, because the call's buffer does not outlive the wait.
    const place = Uint8Array.from(args.place);
    const argBytes = encodeXdr(kvLockWaitArgsCodec, { place, waitMs: 0 });
    // The version of the rights that the caller was checked against before the wait.
    const { version } = machine.access;
    const again = forwardedContext(context, argBytes, version);
    const ask = async (): Promise<KvLockRes> => read(await lockWait({ place, waitMs: 0 }, again));
    const before = await ask();
    if (!isWaiting(before)) return before;
    const { behind, validMs, revision } = before.result.ok;
    const patienceMs = Math.min(waitMs, Math.floor(validMs * WAIT_PART));
    await watch(
      {
        ...{ cluster: 0, from: revision + 1, spans: [{ start: behind, end: behind }], gatherMs: 0 },
        flags: KV_WATCH_NO_PUTS | KV_WATCH_NO_VALUES,
        waitMs: patienceMs,
      },
      context,
    );
    const waitedMs = Math.floor(clock.nowMs() - beganMs);
    // Nothing has changed, and asking again would cost a write.
    if (waitedMs >= patienceMs * FULL_PART) return before;
    if (machine.access.version === version && isFirst(machine, place)) {
      // The caller counts from before its call, so the validity of the first answer still applies.
      const { revision } = machine.store;
      const ok = { ...before.result.ok, held: true, behind: new Uint8Array(0), revision };
      return { header: { ...before.header, revision }, result: { ...before.result, ok } };
    }
    const now = await ask();
    if (!("ok" in now.result)) return now;
    const { ok } = now.result;
    // The caller counts from before its call.
    return { ...now, result: { ...now.result, ok: { ...ok, validMs: ok.validMs + waitedMs } } };
  };
}

function isWaiting(res: KvLockRes): res is KvLockRes & { readonly result: { readonly ok: KvLockOk } } {
  return res.result.status === KvStatus.KV_OK && !res.result.ok.held;
}

/** The answer may have been forwarded from another server, still encoded. */
function read(returned: KvLockRes): KvLockRes {
  return decodeXdr(kvLockResCodec, encodeResult(kvLockResCodec, returned));
}
