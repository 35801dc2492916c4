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

test("what a server has said last can be read after it has ended", async () => {
  const time = new SimulatedClock();
  const clock = new ProcessClock(time, 0);
  const seat: KvSeat = {
    ...{ server: 2, address: "localhost:2", standing: KvStanding.KV_VOTER },
    ...{ reachable: true, matchIndex: 0 },
  };
  const said = { timeMs: 1, severity: KvSeverity.KV_ERROR, text: "the disk failed" };
  const status = await callHandler(unformedKvHandlers(2, seat.address), "status", undefined);
  const { header } = status;
  const answers = new Map<number, unknown>([
    [KV_STATUS.proc, status],
    [KV_METRICS.proc, { header, metrics: [] }],
    [KV_JOURNAL.proc, { header, lines: [said] }],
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
  assert.equal(watch.members[0]!.lines, [said]);
  isUp = false;
  await time.until(() => !watch.members[0]!.report.up, 10_000, "it is missed");
  assert.equal(watch.members[0]!.lines, [said]);
  watch.close();
});

test.run();
