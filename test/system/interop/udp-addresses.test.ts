/** A UDP service on 0.0.0.0 or `::`, called at every kind of address by our client and by libtirpc. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  boundUdp,
  broadcast,
  RpcServer,
  RpcTransportError,
  RpcUdpClient,
  registerWithRpcbind,
} from "../../../src/oncrpc/index.ts";
import { run } from "../../support/child-programs.ts";
import { COUNTER_ADD, counterService } from "../../support/counter-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { bindUdpAsOtherUser } from "../../support/other-user.ts";
import {
  enterRpcbindNamespaces,
  MISSING_RPCBIND,
  rpcinfo,
  withRpcbindProgram,
} from "../../support/rpcbind-programs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { compileGenerated, compileProgram, missingCPackages, rpcgen } from "../../support/stock-rpcgen.ts";
import { FAR, makeFarMachine, NEAR, ON_FAR, requireOwnNetwork } from "../../support/two-networks.ts";

const LACK = enterRpcbindNamespaces([...missingCPackages(), ...MISSING_RPCBIND]);
const C_SOURCES = join(fileURLToPath(import.meta.url), "..", "c");
const { prog, vers } = COUNTER_ADD;
const ONE = { add: 1, fill: 0 };
const SECONDARY = "10.99.7.3";
/** A call succeeds only if its first reply is accepted. */
const SEND_ONCE = { retransmission: { minMs: 600_000, maxMs: 600_000 } };

const ip = (command: string) => execFileSync("ip", command.split(" "));

function addAddress(address: string) {
  ip(address.includes(":") ? `addr add ${address}/64 dev near0 nodad` : `addr add ${address}/24 dev near0`);
}

let cClient: string;
if (LACK === undefined) {
  await makeFarMachine();
  requireOwnNetwork();
  for (const address of [SECONDARY, "fd00::1", "fd00::3", "fe80::1", "fe80::3"]) addAddress(address);
  for (const address of ["fd00::2", "fe80::2"]) ip(`-n far addr add ${address}/64 dev far0 nodad`);
  const directory = scratchDirectory();
  const { xdr, client } = rpcgen(join(C_SOURCES, "counter.x"), directory);
  cClient = compileProgram(
    join(C_SOURCES, "udp-client.c"),
    compileGenerated([xdr, client], directory),
    directory,
  );
}

for (const { wildcard, late, hosts } of [
  { wildcard: "0.0.0.0", late: ["10.99.7.4"], hosts: [] },
  {
    wildcard: "::",
    late: ["10.99.7.5", "fd00::5"],
    hosts: ["fd00::1", "fd00::3", "fe80::1%near0", "fe80::3%near0"],
  },
]) {
  for (const wanted of [0, 900]) {
    testThatNeeds(
      LACK,
      `${wildcard} port ${wanted} answers at every address, and no other user can bind it`,
      async () => {
        const server = new RpcServer({ services: [counterService()] });
        const { port } = await server.listenUdp({ host: wildcard, port: wanted });
        for (const address of late) addAddress(address);
        const outer = [NEAR, SECONDARY, ...hosts, ...late];
        const all = [
          ...outer,
          "127.0.0.1",
          "127.0.1.1",
          "127.200.3.4",
          ...(wildcard === "::" ? ["::1"] : []),
        ];
        assert.equal(bindUdpAsOtherUser(port, ["0.0.0.0", "::", ...all]), [
          wanted === 0 ? "EADDRINUSE" : "EACCES",
        ]);

        let total = 0;
        for (const host of all) {
          const other = host.startsWith("fe80") ? "fe80::1%near0" : host.includes(":") ? "fd00::1" : NEAR;
          for (const localAddress of [undefined, other]) {
            const client = new RpcUdpClient({ host, port }, { ...SEND_ONCE, localAddress });
            for (let i = 0; i < 2; i++) assert.is((await client.call(COUNTER_ADD, ONE)).total, ++total, host);
            client.close();
          }
          assert.is((await run([cClient, host, String(port), "1", "0"])).stdout, `${++total} 0\n`, host);
        }
        for (const host of outer) {
          const command = [...ON_FAR, cClient, host.replace("near0", "far0"), String(port), "1", "0"];
          assert.is((await run(command)).stdout, `${++total} 0\n`, host);
        }
        for await (const { result } of broadcast(COUNTER_ADD, ONE, { port, timeoutMs: 60_000 })) {
          assert.is(result.total, ++total);
          break;
        }
        assert.is((await run([cClient, NEAR, String(port), "0", "0"])).stdout, `${total} 0\n`);
        await server.close();
        for (const address of late) ip(`addr del ${address}/${address.includes(":") ? 64 : 24} dev near0`);
        assert.equal(bindUdpAsOtherUser(port, [NEAR]), [wanted === 0 ? "bound" : "EACCES"]);
      },
    );
  }
}

testThatNeeds(LACK, "rpcbind-ts leads rpcinfo, boundUdp and clnt_broadcast to a service on 0.0.0.0", () =>
  withRpcbindProgram("ours", ["-r", "-h", "0.0.0.0"], async () => {
    const server = new RpcServer({ services: [counterService()] });
    const at = await server.listenUdp({ host: "0.0.0.0" });
    const registration = await registerWithRpcbind([{ prog, vers, netid: "udp", at }]);
    addAddress("10.99.7.6");
    let total = 0;
    for (const host of [NEAR, SECONDARY, "10.99.7.6", "127.0.1.1"]) {
      for (const kind of ["debian", "ours"] as const)
        assert.match(
          (await rpcinfo(kind, ["-u", host, String(prog), String(vers)])).stdout,
          "ready and waiting",
        );
      const client = new RpcUdpClient(boundUdp({ host, prog, vers }), SEND_ONCE);
      assert.is((await client.call(COUNTER_ADD, ONE)).total, ++total);
      client.close();
    }
    assert.is((await run([...ON_FAR, cClient, "broadcast", "0", "0", "0"])).stdout, `${total} 0\n`);
    await registration.unregister();
    await server.close();
  }),
);

testThatNeeds(LACK, "a closed port of another machine fails the call without a retransmission", async () => {
  for (const host of [FAR, "fd00::2", "fe80::2%near0"]) {
    const client = new RpcUdpClient({ host, port: 7000 }, SEND_ONCE);
    const { code, message } = await failureOfClass(RpcTransportError, client.call(COUNTER_ADD, ONE));
    assert.is(code, "CONNECT_FAILED");
    assert.match(message, "ECONNREFUSED");
    client.close();
  }
});

test.run();
