import { test } from "uvu";
import * as assert from "uvu/assert";
import type { ServerEvent } from "../../../../src/kv/events/events.ts";
import { PEER_AWAY_MS } from "../../../../src/kv/native/policy.ts";
import { PeerNews } from "../../../../src/kv/native/process/peer-news.ts";
import { ProcessClock, SimulatedClock } from "../../../support/simulated/clock.ts";

type Monitor = ConstructorParameters<typeof PeerNews>[0];

test("a lost server is still reported after a poll has failed", async () => {
  const clock = new SimulatedClock();
  let polls = 0;
  const seats = async () => {
    if (++polls === 1) throw new Error("no status");
    return { self: 1, seats: [{ server: 2, address: "b:2", reachable: false }] };
  };
  const events: ServerEvent[] = [];
  const news = new PeerNews({ seats } as unknown as Monitor, new ProcessClock(clock, 0), (event) =>
    events.push(event),
  );
  await clock.advance(PEER_AWAY_MS + 5_000);
  news.stop();
  assert.equal(events, [{ kind: "peerLost", server: 2, address: "b:2" }]);
});

test.run();
