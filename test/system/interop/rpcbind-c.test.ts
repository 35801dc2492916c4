// test-limit-ms: 240000
/** C servers on libtirpc register with rpcbind-ts, and C clients find them, and ours, there with clnt_create. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { CALC, CALC_V1, CalcV1Client, calcV1Service } from "../../../examples/calculator/calc.ts";
import {
  boundTransport,
  connectRpcbind,
  parseUniversalAddress,
  RpcClient,
  RpcServer,
  registerWithRpcbind,
} from "../../../src/oncrpc/index.ts";
import { boundCalc, withCServer } from "../../support/bound-calc.ts";
import { type Outcome, run } from "../../support/child-programs.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { SOMEBODY_ELSE } from "../../support/other-user.ts";
import {
  enterRpcbindNamespaces,
  KINDS,
  MISSING_RPCBIND,
  rpcinfo,
  withRpcbindProgram,
} from "../../support/rpcbind-programs.ts";
import { missingCPackages } from "../../support/stock-rpcgen.ts";

const MISSING = [...missingCPackages(), ...MISSING_RPCBIND];
const LACK = enterRpcbindNamespaces(MISSING);

/** Where CALC is registered: its transports, and who did it. */
async function registered(): Promise<[string, string][]> {
  const rpcbind = await connectRpcbind();
  const all = await rpcbind.dump().finally(() => rpcbind.close());
  return all.filter(({ prog }) => prog === CALC).map(({ netid, owner }) => [netid, owner]);
}

const said = (text: string): Outcome => ({ code: 0, signal: null, stdout: `${text}\n`, stderr: "" });
const askC = (...args: readonly string[]): Promise<Outcome> => run([boundCalc(), ...args]);
const owned = (...netids: readonly string[]): [string, string][] =>
  netids.map((netid) => [netid, "superuser"]);

for (const kind of KINDS) {
  testThatNeeds(
    LACK,
    `${kind} rpcbind: a C server registers on every transport, is found there, and unregisters`,
    () =>
      withRpcbindProgram(kind, [], async () => {
        await withCServer(["server", "netpath"], async () => {
          assert.equal((await registered()).sort(), owned("tcp", "tcp6", "udp", "udp6"));
          for (const [host, nettype] of [
            ["127.0.0.1", "tcp"],
            ["localhost", "circuit_v"],
            ["::1", "tcp"],
            ["127.0.0.1", "udp"],
          ] as const) {
            assert.equal(await askC("client", host, nettype), said("42"), `${host} ${nettype}`);
          }
          const rpc = new RpcClient(boundTransport({ host: "127.0.0.1", prog: CALC, vers: CALC_V1 }));
          assert.equal(await new CalcV1Client(rpc).add({ left: 40, right: 2 }), { ok: true, value: 42 });
          rpc.close();
        });
        assert.equal(await registered(), []);
      }),
  );

  testThatNeeds(
    LACK,
    `${kind} rpcbind: a C server registers as with the port mapper, and is found there`,
    () =>
      withRpcbindProgram(kind, [], async () => {
        await withCServer(["old-server"], async () => {
          assert.equal((await registered()).sort(), owned("tcp", "udp"));
          assert.equal(await askC("client", "127.0.0.1", "tcp"), said("42"));
          const rpcbind = await connectRpcbind();
          for (const netid of ["tcp", "udp"]) {
            const listed = (await rpcbind.dump()).find((one) => one.prog === CALC && one.netid === netid);
            const service = parseUniversalAddress(listed!.address);
            assert.equal(
              await askC("old-client", netid),
              said(String("port" in service ? service.port : "no port")),
            );
          }
          rpcbind.close();
        });
        assert.equal(await registered(), []);
        assert.equal(await askC("old-client", "tcp"), said("0"));
      }),
  );

  testThatNeeds(LACK, `${kind} rpcbind: clnt_create finds our server, and says so when it has gone`, () =>
    withRpcbindProgram(kind, [], async () => {
      const server = new RpcServer({
        services: [
          calcV1Service({
            add: ({ left, right }) => ({ ok: true, value: left + right }),
            divide: ({ left, right }) => ({ ok: true, value: left / right }),
          }),
        ],
      });
      const at = await server.listen({ host: "0.0.0.0" });
      const registration = await registerWithRpcbind([{ prog: CALC, vers: CALC_V1, netid: "tcp", at }]);
      assert.equal(await askC("client", "127.0.0.1", "tcp"), said("42"));
      await registration.unregister();
      const { code, stderr } = await askC("client", "127.0.0.1", "tcp");
      assert.is(code, 1);
      assert.match(stderr, /Program not registered/);
      await server.close();
    }),
  );

  testThatNeeds(LACK, `${kind} rpcbind: another user does not unregister a server, the superuser does`, () =>
    withRpcbindProgram(kind, [], async () => {
      await withCServer(["server", "tcp"], async () => {
        const args = ["-d", String(CALC), String(CALC_V1)];
        const before = await registered();
        assert.ok(before.length > 0);
        for (const tool of KINDS) assert.is((await rpcinfo(tool, args, SOMEBODY_ELSE)).code, 1, tool);
        assert.equal(await registered(), before);
        assert.is((await rpcinfo("debian", args)).code, 0);
        assert.equal(await registered(), []);
      });
    }),
  );
}

test.run();
