// test-limit-ms: 240000
/** Our client with rpcbind of Debian, and the same with ours: register, list, find, pass calls on, take back. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  RpcAcceptedError,
  RpcbindClient,
  RpcClient,
  RpcServer,
  RpcTimeoutError,
  RpcUdpClient,
  tcpTransport,
  unixTransport,
} from "../../../src/oncrpc/index.ts";
import type { ServiceClient } from "../../../src/oncrpc/rpcbind/service-client.ts";
import { systemAddress } from "../../../src/rpcbind/system-address.ts";
import { ECHO, ECHO_PROG, ECHO_VERS, echoService } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { testThatNeeds } from "../../support/needs.ts";
import {
  enterRpcbindNamespaces,
  KINDS,
  MISSING_RPCBIND,
  withRpcbindProgram,
} from "../../support/rpcbind-programs.ts";

const LACK = enterRpcbindNamespaces(MISSING_RPCBIND);

const PORT = 111;
const TRANSPORTS: Readonly<Record<string, () => ServiceClient>> = {
  tcp: () => new RpcClient(tcpTransport({ host: "127.0.0.1", port: PORT })),
  tcp6: () => new RpcClient(tcpTransport({ host: "::1", port: PORT })),
  udp: () => new RpcUdpClient({ host: "127.0.0.1", port: PORT }),
  udp6: () => new RpcUdpClient({ host: "::1", port: PORT }),
  local: () => new RpcClient(unixTransport("/run/rpcbind.sock")),
};
/** An address for a program on each. */
const ADDRESSES: Readonly<Record<string, string>> = {
  tcp: "127.0.0.1.78.33",
  tcp6: "::1.78.33",
  udp: "127.0.0.1.78.34",
  udp6: "::1.78.34",
  local: "/run/echo.sock",
};
const servers: RpcServer[] = [];
const PROGRAM = { prog: ECHO_PROG, vers: ECHO_VERS };

for (const kind of KINDS) {
  for (const [netid, connect] of Object.entries(TRANSPORTS)) {
    for (const vers of [4, 3, 2] as const) {
      // The port mapper knows of IPv4 alone; Debian's does not serve it over IPv6 either.
      if (vers === 2 && netid.endsWith("6")) continue;
      testThatNeeds(LACK, `${kind} rpcbind, version ${vers} over ${netid}`, () =>
        withRpcbindProgram(kind, [], async () => {
          const caller = connect();
          const rpcbind = new RpcbindClient(caller, { versions: [vers] });
          const where = vers === 2 ? "udp" : netid;
          const program = { ...PROGRAM, netid: where };
          const address = ADDRESSES[where]!;
          const before = await rpcbind.dump();
          assert.is(await rpcbind.set({ ...program, address }), true);
          assert.is(
            await rpcbind.set({ ...program, address: ADDRESSES[`${where}`]!.replace(".78.", ".79.") }),
            where === "local",
          );
          const listed = (await rpcbind.dump()).at(-1)!;
          assert.equal(
            [listed.prog, listed.vers, listed.netid, listed.address],
            [ECHO_PROG, ECHO_VERS, where, vers === 2 ? "0.0.0.0.78.34" : address],
          );
          if (netid !== "local" || vers === 2)
            assert.is(await rpcbind.getAddr(program), vers === 2 ? "0.0.0.0.78.34" : address);
          if (vers === 4 && netid !== "local") {
            assert.is(await rpcbind.getVersAddr(program), address);
            assert.is(await rpcbind.getVersAddr({ ...program, vers: 77 }), undefined);
            assert.equal(
              (await rpcbind.getAddrList(program)).map((one) => [one.netid, one.address]),
              [[netid, address]],
            );
          }
          if (vers > 2) {
            assert.ok(Math.abs((await rpcbind.getTime()).getTime() - Date.now()) < 60_000);
            const taddr = Buffer.from(systemAddress(address, netid));
            assert.equal(Buffer.from(await rpcbind.uaddr2taddr(address)), taddr);
            assert.is(await rpcbind.taddr2uaddr(taddr), address);
          }
          if (vers === 4) assert.is((await rpcbind.getStat())[4].calls[12], 1);
          assert.is(await rpcbind.unset(program), true);
          assert.equal(await rpcbind.dump(), before);
          caller.close();
        }),
      );
    }
  }

  testThatNeeds(LACK, `${kind} rpcbind passes calls on, over UDP`, () =>
    withRpcbindProgram(kind, ["-r"], async () => {
      const server = new RpcServer({ services: [echoService()] });
      servers.push(server);
      await server.listenUdp({ port: 20_002 });
      // Debian's replies to what it passed on from a port of its own choice.
      const caller = new RpcUdpClient({ host: "127.0.0.1", port: PORT }, { anyPort: true });
      const rpcbind = new RpcbindClient(caller);
      assert.is(await rpcbind.set({ ...PROGRAM, netid: "udp", address: "127.0.0.1.78.34" }), true);
      const hello = new TextEncoder().encode("hello");
      for (const vers of [2, 3, 4] as const) {
        const passed = await new RpcbindClient(caller, { versions: [vers] }).callIt(ECHO, hello);
        assert.is(Buffer.from(passed.result).toString(), "hello");
        assert.match(passed.address, /\.78\.34$/);
      }
      assert.is(Buffer.from((await rpcbind.indirect(ECHO, hello)).result).toString(), "hello");
      const missing = { ...ECHO, prog: 300_000 };
      await failureOfClass(RpcTimeoutError, rpcbind.callIt(missing, hello, { timeoutMs: 200 }));
      assert.is(
        (await failureOfClass(RpcAcceptedError, rpcbind.indirect(missing, hello))).code,
        "PROG_UNAVAIL",
      );
      const other = await failureOfClass(RpcAcceptedError, rpcbind.indirect({ ...ECHO, vers: 77 }, hello));
      assert.equal(other.mismatchInfo, { low: ECHO_VERS, high: ECHO_VERS });
      caller.close();
    }).finally(() => Promise.all(servers.splice(0).map((server) => server.close()))),
  );
}

test.run();
