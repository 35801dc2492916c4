import { test } from "uvu";
import * as assert from "uvu/assert";
import { measuredNetwork, PeerMeter } from "../../../../src/kv/front/monitor/peer-meter.ts";
import { timedDisk } from "../../../../src/kv/front/monitor/timed-disk.ts";
import { realClock } from "../../../../src/kv/front/real-ports.ts";
import type { PeerLink } from "../../../../src/kv/platform/ports.ts";

test("a measured link shows the bytes that its link has received so far", () => {
  const link = { receivedBytes: 0 };
  const network = measuredNetwork({ link: () => link as PeerLink }, realClock, () => new PeerMeter());
  const measured = network.link("peer:1", {} as never);
  link.receivedBytes = 40;
  assert.is(measured.receivedBytes, 40);
});

test("a timed file is truncated, and only its write is timed", async () => {
  const steps: string[] = [];
  const file = {
    truncate: async (sizeBytes: number) => steps.push(`truncate to ${sizeBytes}`),
    write: async () => steps.push("write"),
  };
  const disk = timedDisk({ openDurable: async () => file } as never, () => {
    steps.push("start timer");
    return () => steps.push("stop timer");
  });
  const timed = await disk.openDurable("log");
  await timed.truncate(12);
  await timed.write(0, new Uint8Array(1));
  assert.equal(steps, ["truncate to 12", "start timer", "write", "stop timer"]);
});

test.run();
