/** Registering with an rpcbind that cannot list its entries. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Rpcb, type RpcbV4Handlers, rpcbV4Service } from "../../../src/oncrpc/gen/rpcbind.ts";
import {
  connectRpcbind,
  type HostPort,
  RpcAcceptedError,
  RpcServer,
  registerWithRpcbind,
} from "../../../src/oncrpc/index.ts";
import { failureOfClass } from "../../support/failure.ts";

const at = { host: "127.0.0.1", port: 9001 };
const PROGRAMS = [1, 2, 3].map((vers) => ({ prog: 300_000, vers, netid: "tcp", at }));

/** Every procedure fails, except SET for versions up to `lastVersion`. `calls` lists each SET and UNSET. */
async function withFailingRpcbind(
  lastVersion: number,
  body: (address: HostPort, calls: readonly string[]) => Promise<void>,
): Promise<void> {
  const calls: string[] = [];
  const fail = (): never => {
    throw new Error("rpcbind failed");
  };
  const handlers = {
    null: () => undefined,
    set({ rVers }: Rpcb) {
      calls.push(`set ${rVers}`);
      return rVers <= lastVersion || fail();
    },
    unset({ rVers }: Rpcb) {
      calls.push(`unset ${rVers}`);
      return fail();
    },
    dump: fail,
  } as unknown as RpcbV4Handlers;
  const server = new RpcServer({ services: [rpcbV4Service(handlers)], onHandlerError: () => {} });
  await body(await server.listen({ host: "127.0.0.1", port: 0 }), calls).finally(() => server.close());
}

test("programs are registered even if DUMP fails", () =>
  withFailingRpcbind(3, async (address, calls) => {
    await registerWithRpcbind(PROGRAMS, address);
    assert.equal(calls, ["set 1", "set 2", "set 3"]);
  }));

test("a failing rollback tries every entry, and the original error is reported", () =>
  withFailingRpcbind(2, async (address, calls) => {
    const error = await failureOfClass(RpcAcceptedError, registerWithRpcbind(PROGRAMS, address));
    assert.match(error.message, "RPCBPROC_SET");
    assert.equal(calls, ["set 1", "set 2", "set 3", "unset 1", "unset 2"]);
  }));

test("a connection names the rpcbind that it leads to", () =>
  withFailingRpcbind(0, async (address) => {
    const connection = await connectRpcbind(address);
    connection.close();
    assert.is(connection.target, `127.0.0.1:${address.port}`);
  }));

test.run();
