// test-mostly-waits
// test-limit-ms: 240000
/**
 * Programs that are found over UDP, by broadcast and by name of the host: a C server, with rpcbind of Debian and ours, on a machine
 * that is only another network namespace.
 */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { CALC, CALC_ADD, CALC_V1, CalcV1Client } from "../../../examples/calculator/calc.ts";
import {
  type BroadcastOptions,
  boundUdp,
  broadcast,
  discover,
  RpcBindingError,
  RpcTransportError,
  RpcUdpClient,
  toUniversalAddress,
} from "../../../src/oncrpc/index.ts";
import { withCServer } from "../../support/bound-calc.ts";
import { failureOfClass } from "../../support/failure.ts";
import { testThatNeeds } from "../../support/needs.ts";
import {
  enterRpcbindNamespaces,
  KINDS,
  MISSING_RPCBIND,
  rpcinfo,
  withRpcbindProgram,
} from "../../support/rpcbind-programs.ts";
import { missingCPackages } from "../../support/stock-rpcgen.ts";
import { FAR, makeFarMachine, ON_FAR, requireOwnNetwork } from "../../support/two-networks.ts";

const LACK = enterRpcbindNamespaces([...missingCPackages(), ...MISSING_RPCBIND]);
if (LACK === undefined) {
  await makeFarMachine();
  requireOwnNetwork();
}

/** Both listen on all addresses, which ours does only when told to, and pass on what is broadcast. */
const FLAGS = { debian: ["-r"], ours: ["-r", "-h", "0.0.0.0"] };
/** For a first reply, which comes in an instant or not at all. */
const PATIENT: BroadcastOptions = { timeoutMs: 60_000, retransmission: { minMs: 200 } };
/** For others, which are not there; within it the call is sent several times. */
const SHORT: BroadcastOptions = { timeoutMs: 1_000, retransmission: { minMs: 200 } };
const SUM = { left: 40, right: 2 };

async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const found: Item[] = [];
  for await (const item of items) found.push(item);
  return found;
}

async function first<Item>(items: AsyncIterable<Item>): Promise<Item> {
  for await (const item of items) return item;
  throw new Error("nobody has answered");
}

for (const kind of KINDS) {
  testThatNeeds(LACK, `${kind} rpcbind: a C server is found by broadcast, and by the name of its host`, () =>
    withRpcbindProgram(
      kind,
      FLAGS[kind],
      async () => {
        const nobody = { prog: CALC, vers: CALC_V1, host: FAR };
        const rpc = new RpcUdpClient(boundUdp(nobody));
        const calc = new CalcV1Client(rpc);
        const refusal = await failureOfClass(RpcTransportError, calc.add(SUM));
        assert.instance(refusal.cause, RpcBindingError);
        assert.match(refusal.message, /is not registered with the rpcbind at 10\.99\.7\.2:111 for udp/);
        await withCServer(
          ["server", "netpath"],
          async () => {
            assert.equal(await calc.add(SUM), { ok: true, value: 42 });
            const place = await first(discover({ prog: CALC, vers: CALC_V1, netid: "udp" }, PATIENT));
            assert.is(place.host, FAR);
            const reply = { from: place, result: { ok: true, value: 42 } };
            assert.equal(await first(broadcast(CALC_ADD, SUM, PATIENT)), reply);
            assert.equal(await first(broadcast(CALC_ADD, SUM, { ...PATIENT, port: place.port })), reply);
            assert.equal(await all(broadcast(CALC_ADD, SUM, SHORT)), [reply]);
          },
          ON_FAR,
        );
        assert.equal(await all(discover({ prog: CALC, vers: CALC_V1, netid: "udp" }, SHORT)), []);
        rpc.close();
      },
      ON_FAR,
    ),
  );
}

testThatNeeds(LACK, "rpcinfo -b finds the same as we do", () =>
  withRpcbindProgram(
    "ours",
    FLAGS.ours,
    () =>
      withCServer(
        ["server", "udp"],
        async () => {
          const { host, port } = await first(discover({ prog: CALC, vers: CALC_V1, netid: "udp" }, PATIENT));
          const { stdout } = await rpcinfo("debian", ["-b", String(CALC), String(CALC_V1)]);
          assert.ok(stdout.startsWith(`${toUniversalAddress({ host, port })}\t`), stdout);
        },
        ON_FAR,
      ),
    ON_FAR,
  ),
);

testThatNeeds(LACK, "a device is discovered although its reply has trailing bytes", async () => {
  const device = createSocket("udp4", (call, from) => {
    // The reply has a header of 24 bytes, the port, and four more bytes.
    const reply = Buffer.alloc(32);
    call.copy(reply, 0, 0, 4);
    reply.writeUInt32BE(1, 4);
    reply.writeUInt32BE(1_024, 24);
    device.send(reply, from.port, from.address);
  });
  await once(device.bind(111, "127.0.0.1"), "listening");
  const found = discover(
    { prog: CALC, vers: CALC_V1, netid: "tcp" },
    { ...PATIENT, addresses: ["127.0.0.1"] },
  );
  assert.equal(await first(found).finally(() => device.close()), { host: "127.0.0.1", port: 1_024 });
});

testThatNeeds(LACK, "what cannot be sent to any network is an error", async () => {
  const calls = broadcast(CALC_ADD, SUM, { ...SHORT, addresses: ["192.0.2.255"] });
  const error = await failureOfClass(RpcTransportError, all(calls));
  assert.match(error.message, /cannot send to 192\.0\.2\.255: network unreachable/);
});

test.run();
