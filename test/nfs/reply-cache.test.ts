/** Which connection gets the reply to a change that comes again. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { NFSPROC3_FSINFO, NFSPROC3_MKDIR, NFSPROC3_NULL } from "../../src/nfs/gen/nfs.ts";
import { REPLY_LIFETIME_MS, ReplyCache } from "../../src/nfs/reply-cache.ts";
import type { CallContext, InterceptedCall } from "../../src/oncrpc/index.ts";
import { int32Codec } from "../../src/xdr/index.ts";
import { failureOf } from "../support/failure.ts";

const CHANGE = { ...NFSPROC3_MKDIR, result: int32Codec };

/** A cache whose changes return 1, 2, 3 and so on, in the order in which they run. All calls have the same xid. */
function bench() {
  const clock = { nowMs: 0 };
  const cache = new ReplyCache(() => clock.nowMs);
  let runs = 0;
  const connect = (port: number, host = "10.0.0.1") => {
    const listeners: (() => void)[] = [];
    const shared = {
      peer: `${host}:${port}`,
      caller: {},
      xid: 7,
      credential: { flavor: "none" },
      onGone: (listener: () => void) => listeners.push(listener),
    };
    const call = (procedure: unknown, argBytes = new Uint8Array(4096)) => {
      const made = {
        procedure,
        context: { ...shared, argBytes } as unknown as CallContext,
      } as InterceptedCall;
      cache.notice(made);
      return made;
    };
    return {
      call,
      change: (args?: Uint8Array<ArrayBuffer>) => cache.once(call(CHANGE, args), async () => ++runs),
      end: () => listeners[0]!(),
    };
  };
  return { clock, connect };
}

test("connected clients that send identical calls each keep their own reply", async () => {
  const { connect } = bench();
  const clients = [connect(1), connect(2)];
  assert.equal(await Promise.all(clients.map((client) => client.change())), [1, 2]);
  assert.equal(await Promise.all(clients.map((client) => client.change())), [1, 2]);
  clients[0]!.end();
  assert.is(await connect(3).change(), 1);
});

test("a large change is recognised by all of its bytes", async () => {
  const { connect } = bench();
  const first = connect(1);
  const args = new Uint8Array(1 << 20);
  await first.change(args);
  first.end();
  const second = connect(2);
  assert.is(await second.change(args.with(500_000, 1)), 2);
  assert.is(await second.change(args), 1);
});

test("a reply passes to one successor at a time", async () => {
  const { connect } = bench();
  const first = connect(1);
  await first.change();
  first.end();
  const second = connect(2);
  assert.is(await second.change(), 1);
  assert.is(await connect(3).change(), 2);
  second.end();
  assert.is(await connect(4).change(), 1);
});

test("a reconnect from the same port gets the reply before the old connection is known to have ended", async () => {
  const { connect } = bench();
  await connect(700).change();
  assert.is(await connect(700).change(), 1);
});

test("a mounted client that reconnects after an outage gets the reply of its silent connection", async () => {
  const { connect } = bench();
  const first = connect(1);
  first.call(NFSPROC3_FSINFO);
  await first.change();
  assert.is(await connect(2).change(), 1);
  const third = connect(3);
  assert.is(await third.change(), 1);

  const other = connect(4);
  other.call(NFSPROC3_NULL);
  third.call(NFSPROC3_NULL);
  assert.is(await other.change(), 2, "a connection that is still in use keeps its replies");
});

test("no reply passes to another machine, to a connection that was already in use, or to a new mount", async () => {
  const { connect } = bench();
  const neighbour = connect(2);
  neighbour.call(NFSPROC3_NULL);
  const first = connect(1);
  await first.change();
  first.end();
  assert.is(await connect(1, "10.0.0.2").change(), 2);
  assert.is(await neighbour.change(), 3);
  const newcomer = connect(3);
  newcomer.call(NFSPROC3_FSINFO);
  assert.is(await newcomer.change(), 4);
});

test("the last byte of the arguments counts", async () => {
  const client = bench().connect(1);
  await client.change();
  assert.is(await client.change(new Uint8Array(4096).fill(1, 4095)), 2);
});

test("a reply expires", async () => {
  const { clock, connect } = bench();
  const client = connect(1);
  await client.change();
  clock.nowMs += REPLY_LIFETIME_MS;
  assert.is(await client.change(), 1);
  clock.nowMs += REPLY_LIFETIME_MS + 1;
  assert.is(await client.change(), 2);
});

test("a change that has thrown runs again when it is retransmitted", async () => {
  const cache = new ReplyCache();
  const call = bench().connect(1).call(CHANGE);
  const fault = new Error("the change failed");
  assert.is(await failureOf(cache.once(call, () => Promise.reject(fault))), fault);
  assert.is(await cache.once(call, async () => 1), 1);
  assert.is(await cache.once(call, async () => 2), 1);
});

test.run();
