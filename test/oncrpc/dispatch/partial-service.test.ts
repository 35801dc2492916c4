/** RFC 5531 §9: a program that does without some of its procedures answers them PROC_UNAVAIL. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  AcceptStat,
  memoryTransport,
  RpcAcceptedError,
  RpcClient,
  RpcServer,
} from "../../../src/oncrpc/index.ts";
import { ADD, DIALECT, ONE, OneClient, type OneHandlers, oneService } from "../../rpcgen/golden/dialect.ts";
import { bytes, concat, hex, words } from "../../support/bytes.ts";
import { failureOfClass } from "../../support/failure.ts";
import { RawPeer } from "../../support/raw-peer.ts";

async function serving(
  handlers: Partial<OneHandlers>,
  use: (one: OneClient, server: RpcServer) => Promise<void>,
): Promise<void> {
  const server = new RpcServer({ services: [oneService(handlers)] });
  const rpc = new RpcClient(memoryTransport((stream) => server.serve(stream)));
  try {
    await use(new OneClient(rpc), server);
  } finally {
    rpc.close();
    await server.close();
  }
}

async function isUnavailable(call: Promise<unknown>): Promise<void> {
  assert.is((await failureOfClass(RpcAcceptedError, call)).code, "PROC_UNAVAIL");
}

test("a procedure without a handler is answered PROC_UNAVAIL, and others as ever", () =>
  serving({ add: (left, right) => left + right }, async (one) => {
    assert.is(await one.add(40, 2), 42);
    await isUnavailable(one.truth(1, 2n));
    assert.is(await one.add(1, 2), 3);
  }));

test("what its arguments are does not matter: they are not looked at", () =>
  serving({}, async (_, server) => {
    const peer = await RawPeer.connect(await server.listen());
    const garbage = concat(words(7, 0, 2, DIALECT, ONE, ADD.proc, 0, 0, 0, 0), bytes("ffff"));
    assert.is(hex(await peer.exchange(garbage)), hex(words(7, 1, 0, 0, 0, AcceptStat.PROC_UNAVAIL)));
    peer.destroy();
  }));

test("RFC 5531 §12.1: procedure 0 answers whether it has a handler or not", () =>
  serving({}, (one) => one.nothing()));

test("handlers may be methods of a class, and may be added later", () => {
  class Adder {
    protected readonly more = 1;
    add(left: number, right: number): number {
      return left + right + this.more;
    }
  }
  const handlers: Partial<OneHandlers> = new Adder();
  return serving(handlers, async (one) => {
    assert.is(await one.add(1, 2), 4);
    await isUnavailable(one.truth(1, 2n));
    handlers.truth = () => true;
    assert.is(await one.truth(1, 2n), true);
  });
});

test.run();
