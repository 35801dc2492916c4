/** What a server answers before it belongs to a cluster, and the texts that people get to see. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { NO_STORAGE } from "../../../../src/kv/front/monitor/monitor.ts";
import {
  KV_JOURNAL,
  KV_METRICS,
  KV_PROGRAM,
  KV_RESOURCES,
  KV_ROUND_TRIPS,
  KV_STORAGE,
  KvRole,
  KvStatus,
  type KvStatusRes,
  KvWhen,
} from "../../../../src/kv/gen/kv.ts";
import { RaftStatus } from "../../../../src/kv/gen/raft.ts";
import { unformedKvHandlers, unformedRaftHandlers } from "../../../../src/kv/native/handlers/unformed.ts";
import { foundingCluster } from "../../../../src/kv/native/members/cluster.ts";
import { raftService } from "../../../../src/kv/native/node/peers/append-call.ts";
import { kvService } from "../../../../src/kv/protocol/handlers.ts";
import { statusText } from "../../../../src/kv/protocol/refusal.ts";
import type { RpcService } from "../../../../src/oncrpc/procedure.ts";
import { encodeXdr } from "../../../../src/xdr/index.ts";
import { callContext } from "../../../support/call-context.ts";

const CONTEXT = callContext();

const HELLO = {
  self: { server: 3, incarnation: 9, address: "c:3" },
  cluster: foundingCluster(0, []),
  called: "",
  beganWith: new Uint8Array(0),
};

const WRITE = {
  session: new Uint8Array(8),
  sequence: 0,
  key: Buffer.from("k"),
  condition: { when: KvWhen.KV_ALWAYS },
};

/** Answers of all procedures, by their numbers, after a way through the codecs. */
async function answers(
  service: RpcService,
  args: Readonly<Record<number, unknown>>,
): Promise<Map<number, unknown>> {
  const found = new Map<number, unknown>();
  for (const [number, { procedure, handler }] of service.procedures) {
    const result: unknown = await handler(args[number], CONTEXT);
    encodeXdr(procedure.result, result);
    found.set(number, result);
  }
  return found;
}

test("clients are told that there is no cluster yet; what a server knows of itself is answered", async () => {
  const service = kvService(unformedKvHandlers(3, "c:3"));
  assert.is(service.prog, KV_PROGRAM);
  const header = { cluster: 0, server: 3, term: 0, revision: 0 };
  const args = {
    1: { ...WRITE, value: WRITE.session },
    3: WRITE,
    [KV_RESOURCES.proc]: { withHolders: false },
  };
  for (const [number, res] of await answers(service, args)) {
    if (number === 0) assert.is(res, undefined);
    else if (number === 5) {
      const { role, leader, members } = (res as KvStatusRes).status;
      assert.equal([role, leader], [KvRole.KV_FOLLOWER, 0]);
      assert.equal(members, [{ server: 3, address: "c:3", reachable: true, matchIndex: 0 }]);
    } else if (number === KV_METRICS.proc) assert.equal(res, { header, metrics: [] });
    else if (number === KV_JOURNAL.proc) assert.equal(res, { header, lines: [] });
    else if (number === KV_ROUND_TRIPS.proc) assert.equal(res, { header, roundTrips: [] });
    else if (number === KV_RESOURCES.proc) assert.equal(res, { header, resources: [] });
    else if (number === KV_STORAGE.proc) assert.equal(res, { header, storage: NO_STORAGE });
    else {
      const message = "the cluster is not formed yet: the servers have not all found each other";
      assert.equal(res, { header, result: { status: KvStatus.KV_UNAVAILABLE, message } });
    }
  }
});

test("other servers are told who this one is, and that it takes part in nothing yet", async () => {
  for (const [number, res] of await answers(raftService(unformedRaftHandlers(() => HELLO)), {})) {
    if (number === 0) assert.is(res, undefined);
    else if (number === 1) assert.equal(res, HELLO);
    else assert.is((res as { status: RaftStatus }).status, RaftStatus.RAFT_NOT_FORMED);
  }
});

test("every status has a text of its own, on one line", () => {
  const texts = Object.values(KvStatus).map(statusText);
  assert.is(new Set(texts).size, texts.length);
  assert.ok(texts.every((text) => text.length > 0 && !text.includes("\n")));
});

test.run();
