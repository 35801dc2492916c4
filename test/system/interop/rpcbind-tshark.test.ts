// test-limit-ms: 240000
/** tshark reads what our client and rpcbind say to each other and to Debian's, and finds nothing wrong with it. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  RpcAcceptedError,
  RpcbindClient,
  RpcClient,
  RpcDeniedError,
  RpcServer,
  RpcUdpClient,
  tcpTransport,
} from "../../../src/oncrpc/index.ts";
import { systemAddress } from "../../../src/rpcbind/system-address.ts";
import { ECHO, ECHO_PROG, ECHO_VERS, echoService } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { type CapturedMessage, captured } from "../../support/live-capture.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { isInstalled } from "../../support/program.ts";
import {
  enterRpcbindNamespaces,
  KINDS,
  MISSING_RPCBIND,
  rpcinfo,
  withRpcbindProgram,
} from "../../support/rpcbind-programs.ts";

const MISSING = [...MISSING_RPCBIND, ...(isInstalled("tshark", ["--version"]) ? [] : ["tshark"])];
const LACK = enterRpcbindNamespaces(MISSING);

const HERE = { host: "127.0.0.1", port: 111 };
const PROGRAM = { prog: ECHO_PROG, vers: ECHO_VERS };
const HELLO = new TextEncoder().encode("hello");

/** Every procedure of every version, over a connection and over datagrams. */
async function askEverything(): Promise<void> {
  const server = new RpcServer({ services: [echoService()] });
  await server.listenUdp({ host: "127.0.0.1", port: 20_002 });
  const tcp = new RpcClient(tcpTransport(HERE));
  const udp = new RpcUdpClient(HERE, { anyPort: true });
  for (const [netid, caller] of [
    ["tcp", tcp],
    ["udp", udp],
  ] as const) {
    for (const vers of [2, 3, 4] as const) {
      const rpcbind = new RpcbindClient(caller, { versions: [vers] });
      const program = { ...PROGRAM, netid };
      assert.is(await rpcbind.set({ ...program, address: "127.0.0.1.78.34" }), true);
      await rpcbind.getAddr(program);
      await rpcbind.dump();
      if (vers > 2) {
        await rpcbind.getTime();
        await rpcbind.uaddr2taddr("127.0.0.1.78.34");
        await rpcbind.taddr2uaddr(systemAddress("127.0.0.1.78.34", netid));
      }
      if (netid === "udp") await rpcbind.callIt(ECHO, HELLO);
      if (vers === 4) {
        await rpcbind.getVersAddr(program);
        await rpcbind.getAddrList(program);
        await rpcbind.getStat();
      }
      if (vers === 4 && netid === "udp") {
        await rpcbind.indirect(ECHO, HELLO);
        await failureOfClass(RpcAcceptedError, rpcbind.indirect({ ...ECHO, vers: 77 }, HELLO));
        await failureOfClass(RpcAcceptedError, rpcbind.indirect({ ...ECHO, prog: 300_000 }, HELLO));
        await failureOfClass(RpcDeniedError, rpcbind.indirect({ ...ECHO, prog: 100_005, vers: 1 }, HELLO));
      }
      assert.is(await rpcbind.unset(program), true);
    }
  }
  tcp.close();
  udp.close();
  await server.close();
}

const BOTH = ["V2 SET", "V2 GETPORT", "V2 DUMP", "V2 UNSET"];
const NEWER = ["SET", "GETADDR", "DUMP", "GETTIME", "UADDR2TADDR", "TADDR2UADDR", "UNSET"];
const NEWEST = ["V4 GETVERSADDR", "V4 GETADDRLIST", "V4 GETSTAT"];
const OVER_UDP = ["V2 CALLIT", "V3 CALLIT", "V4 BCAST", "V4 INDIRECT"];

/** What tshark has seen, as names of procedures that were both called and answered. */
function answered(messages: readonly CapturedMessage[], over: "tcp" | "udp"): string[] {
  const infos = new Set(messages.filter((one) => one.over === over).map(({ info }) => info));
  return [...infos]
    .filter((info) => info.endsWith(" Call") && infos.has(info.replace(/Call$/, "Reply")))
    .map((info) => info.replace(/ Call$/, ""));
}

for (const kind of KINDS) {
  testThatNeeds(LACK, `tshark reads every procedure of our client and ${kind} rpcbind`, () =>
    withRpcbindProgram(kind, ["-r"], async () => {
      const messages = await captured(askEverything);
      assert.equal(
        messages.filter(({ complaint }) => complaint !== ""),
        [],
      );
      const common = [
        ...BOTH,
        ...["V3", "V4"].flatMap((vers) => NEWER.map((proc) => `${vers} ${proc}`)),
        ...NEWEST,
      ];
      assert.equal(answered(messages, "tcp").sort(), [...common].sort());
      // Debian's replies to what it passed on from another port, where tshark does not look; refusals it does find.
      const passedOn = kind === "ours" ? OVER_UDP : ["V4 INDIRECT"];
      assert.equal(answered(messages, "udp").sort(), [...common, ...passedOn].sort());
    }),
  );
}

testThatNeeds(LACK, "tshark reads what rpcinfo of Debian and our rpcbind say", () =>
  withRpcbindProgram("ours", [], async () => {
    const messages = await captured(async () => {
      for (const args of [
        ["-p", "127.0.0.1"],
        ["-s", "127.0.0.1"],
        ["-m", "127.0.0.1"],
        ["-l", "127.0.0.1", "100000", "4"],
        ["-T", "tcp", "127.0.0.1", "100000"],
        ["-T", "udp", "127.0.0.1", "100000"],
      ]) {
        assert.is((await rpcinfo("debian", args)).code, 0, args.join(" "));
      }
    });
    assert.equal(
      messages.filter(({ complaint }) => complaint !== ""),
      [],
    );
    for (const wanted of ["V2 DUMP", "V3 DUMP", "V4 GETSTAT", "V4 GETADDRLIST", "V4 GETADDR", "V3 NULL"])
      assert.ok(answered(messages, "tcp").includes(wanted), wanted);
  }),
);

test.run();
