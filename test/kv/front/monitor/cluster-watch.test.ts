/** What a server remembers of the others. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ClusterWatch } from "../../../../src/kv/front/monitor/cluster-watch.ts";
import type { Monitor } from "../../../../src/kv/front/monitor/monitor.ts";
import {
  KV_JOURNAL,
  KV_METRICS,
  KV_STATUS,
  type KvSeat,
  KvSeverity,
  KvStanding,
} from "../../../../src/kv/gen/kv.ts";
import { unformedKvHandlers } from "../../../../src/kv/native/handlers/unformed.ts";
import type { Link } from "../../../../src/kv/platform/ports.ts";
import { callHandler } from "../../../../src/kv/protocol/handlers.ts";
import { RpcTransportError } from "../../../../src/oncrpc/index.ts";
import { ProcessClock, SimulatedClock } from "../../../support/simulated/clock.ts";

const SAID = { timeMs: 1, severity: KvSeverity.KV_ERROR, text: "the disk failed" };

/** Starts a watch of one other server, which responds until `stopPeer` is called. */
async function watchPeer(): Promise<{ time: SimulatedClock; watch: ClusterWatch; stopPeer: () => void }> {
  const time = new SimulatedClock();
  const clock = new ProcessClock(time, 0);
  const seat: KvSeat = {
    ...{ server: 2, address: "localhost:2", standing: KvStanding.KV_VOTER },
    ...{ reachable: true, matchIndex: 0 },
  };
  const status = await callHandler(unformedKvHandlers(2, seat.address), "status", undefined);
  const { header } = status;
  const answers = new Map<number, unknown>([
    [KV_STATUS.proc, status],
    [KV_METRICS.proc, { header, metrics: [] }],
    [KV_JOURNAL.proc, { header, lines: [SAID] }],
  ]);
  let isUp = true;
  const link = {
    async call({ proc }: { proc: number }) {
      if (!isUp) throw new RpcTransportError("CONNECT_FAILED", "gone", false);
      return answers.get(proc);
    },
    close() {},
  } as unknown as Link;
  const monitor = {
    seats: async () => ({ self: 1, seats: [seat] }),
    network: { link: () => link },
  } as unknown as Monitor;
  const watch = new ClusterWatch({ clock, monitor });
  await watch.firstLook;
  const stopPeer = (): void => {
    isUp = false;
  };
  return { time, watch, stopPeer };
}

test("what a server has said last can be read after it has ended", async () => {
  const { time, watch, stopPeer } = await watchPeer();
  assert.equal(watch.members[0]!.lines, [SAID]);
  stopPeer();
  await time.until(() => !watch.members[0]!.report.up, 10_000, "it is missed");
  assert.equal(watch.members[0]!.lines, [SAID]);
  assert.type(watch.members[0]!.downSinceMs, "number");
  watch.close();
});

test("a recent poll is not repeated for a viewer", async () => {
  const { watch } = await watchPeer();
  assert.ok(await watch.refresh());
  assert.is(watch.moments.length, 1);
  watch.close();
});

test("after a hang, viewers share a new poll, which does not date a failure that it missed", async () => {
  const { time, watch, stopPeer } = await watchPeer();
  stopPeer();
  time.standStill(60_000);
  assert.equal(await Promise.all([watch.refresh(), watch.refresh()]), [true, true]);
  const { report, downSinceMs } = watch.members[0]!;
  assert.equal([report.up, downSinceMs, watch.moments.length], [false, undefined, 2]);
  watch.close();
});

test.run();
