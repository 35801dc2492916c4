/** One place around every call of a client. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Guard, guarded } from "../../../src/kv/front/guard.ts";
import { KV_PUT, KvConsistency, KvStatus, KvV1Client } from "../../../src/kv/gen/kv.ts";
import { kvService } from "../../../src/kv/protocol/handlers.ts";
import type { Touched } from "../../../src/kv/protocol/procedure-row.ts";
import { AcceptStat } from "../../../src/oncrpc/gen/rpc.ts";
import {
  CallRefusal,
  memoryTransport,
  RpcAcceptedError,
  RpcClient,
  RpcServer,
} from "../../../src/oncrpc/index.ts";
import { callContext } from "../../support/call-context.ts";
import { putDone } from "../../support/write-results.ts";
import { DELETE_ARGS, KvServiceBench } from "../native/support/kv-service-bench.ts";

interface Seen {
  readonly name: string;
  readonly touched: Touched;
  end?: KvStatus | undefined;
}

test("a guard is told of each call what it touches, and its status when the answer leaves; it can refuse", async () => {
  const bench = new KvServiceBench();
  const seen: Seen[] = [];
  const guard: Guard = {
    begin(name, touched) {
      if (name === "moveLeader") throw new CallRefusal("not you", { acceptStat: AcceptStat.SYSTEM_ERR });
      const call: Seen = { name, touched };
      seen.push(call);
      return (status) => {
        call.end = status;
      };
    },
  };
  const server = new RpcServer({ services: [guarded(kvService(bench.service), guard)] });
  const rpc = new RpcClient(memoryTransport((stream) => server.serve(stream)));
  const client = new KvV1Client(rpc);
  const key = Buffer.from("k");
  bench.answer = putDone(1, 0, 1);
  await client.put({ ...DELETE_ARGS, key, value: key });
  await client.get({ key, revision: 0, consistency: KvConsistency.KV_LINEARIZABLE });
  await client.status();
  const error = await client.moveLeader({ server: 2 }).catch((reason: unknown) => reason);
  assert.instance(error, RpcAcceptedError);
  const span = { start: key, end: Buffer.from("k\0") };
  assert.equal(
    seen.map(({ name, end }) => [name, end]),
    [
      ["put", KvStatus.KV_OK],
      ["get", KvStatus.KV_NOT_FOUND],
      ["status", KvStatus.KV_OK],
    ],
  );
  assert.is(Buffer.compare(seen[0]!.touched.writes![0]!.end, span.end), 0);
  assert.is(Buffer.compare(seen[1]!.touched.reads![0]!.start, span.start), 0);
  rpc.close();
  await server.close();
});

test("a guard is told of a write whose caller has hung up, and never gets the answer", async () => {
  const bench = new KvServiceBench();
  bench.answer = putDone(1, 0, 1);
  const ends: (KvStatus | undefined)[] = [];
  const guard: Guard = { begin: () => (status) => void ends.push(status) };
  const { procedures } = guarded(kvService(bench.service), guard);
  const args = { ...DELETE_ARGS, key: Buffer.from("k"), value: Buffer.from("v") };
  await procedures.get(KV_PUT.proc)!.handler(args, callContext());
  assert.equal(ends, [KvStatus.KV_OK]);
});

test.run();
