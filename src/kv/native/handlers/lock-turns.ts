import { countRefusal } from "../../front/monitor/client-activity.ts";
import {
  KV_WATCH_NO_PUTS,
  KV_WATCH_NO_VALUES,
  type KvLockOk,
  type KvLockRes,
  KvStatus,
} from "../../gen/kv.ts";
import type { Clock } from "../../platform/ports.ts";
import { callHandler, type KvContext, type KvHandlers } from "../../protocol/handlers.ts";
import { patienceOf } from "../../protocol/model/locks.ts";
import { refusal } from "../../protocol/refusal.ts";
import { TIMED_OUT_FRACTION } from "../policy.ts";
import { holdsLock } from "../state/lock-queue.ts";
import type { StateMachine } from "../state/state-machine.ts";
import type { HandlerContext } from "./context.ts";
import type { LimitedQueues } from "./limited-queues.ts";
import { whyBehind } from "./routes.ts";

interface LockTurnParts extends Pick<HandlerContext, "health"> {
  readonly clock: Clock;
  readonly machine: Pick<StateMachine, "access" | "leases" | "store" | "featureLevel" | "isInstalling">;
  readonly limitedQueues: Pick<LimitedQueues, "wait">;
}

/**
 * The waiting part of KV_LOCK_WAIT. A write to the log decides whether it is the caller's turn. If not, the
 * called server waits until the place ahead is freed, so each release wakes one caller. With a limit above 1,
 * `LimitedQueues` ends the wait instead. The server's own store then shows whether the caller has the lock;
 * every other case goes through the log again.
 */
export function waitForTurn(
  handlers: Pick<KvHandlers, "lockWait" | "watch">,
  { clock, machine, health, limitedQueues }: LockTurnParts,
): KvHandlers["lockWait"] {
  return async (args, context) => {
    if (args.waitMs === 0) return handlers.lockWait(args, context);
    const beganMs = clock.nowMs();
    // Copy the queue entry's key, because the request's buffer does not outlive the wait.
    const place = Uint8Array.from(args.place);
    // The version of the rights that the caller was checked against before the wait.
    const { version } = machine.access;
    const onGone: KvContext["onGone"] = (listener) => context.onGone(listener);
    const caller = { peer: context.peer, onGone, rightsVersion: version };
    const ask = (): Promise<KvLockRes> => callHandler(handlers, "lockWait", { place, waitMs: 0 }, caller);
    const before = await ask();
    if (!isWaiting(before)) return before;
    context.reservation?.executed();
    const { behind, validMs, revision } = before.result.ok;
    const patienceMs = patienceOf(args, validMs);
    if (behind.length === 0) {
      await limitedQueues.wait({ place, revision }, patienceMs, context);
    } else {
      const spans = [{ start: behind, end: behind }];
      const flags = KV_WATCH_NO_PUTS | KV_WATCH_NO_VALUES;
      // The watch serves only to wait. Its events are ignored, because the lock is checked again below.
      const watched = await handlers.watch(
        { cluster: 0, from: revision + 1, spans, flags, waitMs: patienceMs, gatherMs: 0 },
        context,
      );
      if ("result" in watched && watched.result.status === KvStatus.KV_BUSY) countRefusal(context);
    }
    const waitedMs = Math.floor(clock.nowMs() - beganMs);
    // After a timeout, return the lock's state from before the wait. It has not changed, and
    // rechecking would cost a write.
    if (waitedMs >= patienceMs * TIMED_OUT_FRACTION) return before;
    if (machine.access.version === version && !machine.isInstalling && holdsLock(machine, place)) {
      // The caller now holds the lock. Reuse `validMs` from the result before the wait, because the client counts it
      // from the start of its call.
      const { revision } = machine.store;
      const ok = { ...before.result.ok, held: true, behind: new Uint8Array(0), revision };
      return { header: { ...before.header, revision }, result: { ...before.result, ok } };
    }
    const now = await ask();
    if (!("ok" in now.result)) return now;
    const { ok } = now.result;
    // If this server lags, reject the call so that the client waits at another server, which will see the lock's
    // release. The client keeps its position in the queue.
    if (!ok.held && health.isBehind)
      return { ...now, result: refusal(KvStatus.KV_UNAVAILABLE, whyBehind({ health })) };
    // The client measures `validMs` from the start of its call, so add the time spent waiting.
    return { ...now, result: { ...now.result, ok: { ...ok, validMs: ok.validMs + waitedMs } } };
  };
}

function isWaiting(res: KvLockRes): res is KvLockRes & { readonly result: { readonly ok: KvLockOk } } {
  return res.result.status === KvStatus.KV_OK && !res.result.ok.held;
}
