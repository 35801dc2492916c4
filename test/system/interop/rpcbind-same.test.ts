// test-limit-ms: 240000
// test-budget-s: 25
/**
 * rpcinfo of Debian cannot tell our rpcbind from Debian's, nor a script our rpcinfo from Debian's.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { connectRpcbind, RpcServer, toUniversalAddress } from "../../../src/oncrpc/index.ts";
import type { Outcome } from "../../support/child-programs.ts";
import { ECHO_PROG, echoService } from "../../support/echo-service.ts";
import { testThatNeeds } from "../../support/needs.ts";
import {
  enterRpcbindNamespaces,
  KINDS,
  MISSING_RPCBIND,
  type RpcbindKind,
  rpcinfo,
  withRpcbindProgram,
} from "../../support/rpcbind-programs.ts";

const LACK = enterRpcbindNamespaces(MISSING_RPCBIND);

const PROG = String(ECHO_PROG);
/** So that it has the addresses that Debian's has. */
const FLAGS: Readonly<Record<RpcbindKind, readonly string[]>> = {
  debian: [],
  ours: ["-h", "0.0.0.0", "-h", "::"],
};

const LISTS: readonly (readonly string[])[] = [
  [],
  ["127.0.0.1"],
  ["localhost"],
  ["-p"],
  ["-p", "127.0.0.1"],
  ["-s"],
  ["-s", "localhost"],
  ["-T", "tcp", "localhost"],
  ["-T", "udp", "localhost"],
  ["-s", "-T", "udp6", "::1"],
  ["-l", "-T", "udp6", "::1", "390113", "1"],
  ["-l", "127.0.0.1", PROG, "3"],
  ["-l", "127.0.0.1", PROG, "4"],
  ["-l", "localhost", "100000", "4"],
];
/** It has versions 3 and 5. */
const WITH_A_GAP = ["-T", "tcp", "127.0.0.1", PROG];
const CALLS: readonly (readonly string[])[] = [
  ["-T", "tcp", "127.0.0.1", "100000"],
  ["-T", "tcp", "127.0.0.1", "portmapper", "4"],
  ["-T", "tcp", "127.0.0.1", "100000", "9"],
  WITH_A_GAP,
  ["-T", "tcp", "127.0.0.1", PROG, "3"],
  ["-T", "tcp6", "::1", "100000", "3"],
  ["-T", "udp", "127.0.0.1", "100000"],
  ["-T", "udp", "127.0.0.1", PROG],
  ["-T", "udp", "127.0.0.1", PROG, "4"],
  ["-T", "udp", "127.0.0.1", "300000", "1"],
  ["-T", "udp6", "::1", "100000", "4"],
  ["-u", "127.0.0.1", PROG, "3"],
  ["-u", "localhost", "100000"],
  ["-a", "127.0.0.1.78.33", "-T", "udp", PROG],
  ["-T", "local", "127.0.0.1", "100000", "3"],
  ["-T", "tcp", "127.0.0.1", "300000", "1"],
  ["-t", "127.0.0.1", PROG, "5"],
  ["-t", "localhost", "100000"],
  ["-t", "127.0.0.1", "300000", "1"],
  ["-a", "127.0.0.1.0.111", "-T", "tcp", "100000"],
  ["-a", "127.0.0.1.0.112", "-T", "tcp", "100000", "2"],
];
const CHANGES: readonly (readonly string[])[] = [
  ["-d", "-T", "tcp", PROG, "5"],
  ["-d", "390113", "1"],
  ["-d", "300000", "1"],
];

/** Everything that rpcinfo can be asked but for -m, which tells what was asked before. */
const QUESTIONS = [...LISTS, ...CALLS, ...CHANGES, [], ["-p"]];

/** Registers the same with each rpcbind: a server of this process, and programs that are only said to be there. */
async function withRegistrations(kind: RpcbindKind, run: () => Promise<void>): Promise<void> {
  const server = new RpcServer({ services: [echoService(), { ...echoService(), vers: 5 }] });
  const at = await server.listen({ host: "127.0.0.1", port: 20_001 });
  await server.listenUdp(at);
  try {
    await withRpcbindProgram(kind, FLAGS[kind], async () => {
      const rpcbind = await connectRpcbind();
      const here = { prog: ECHO_PROG, netid: "tcp", address: toUniversalAddress(at) };
      const elsewhere = { prog: 390_113, vers: 1 };
      for (const one of [
        { ...here, vers: 3 },
        { ...here, vers: 5 },
        { ...here, vers: 3, netid: "udp" },
        { ...elsewhere, netid: "tcp6", address: "::.30.196" },
        { ...elsewhere, netid: "udp6", address: "::.30.196" },
        { ...elsewhere, netid: "local", address: "/run/elsewhere.sock" },
        { prog: 100_003, vers: 3, netid: "tcp", address: "0.0.0.0.8.1" },
        { prog: 100_003, vers: 4, netid: "tcp", address: "0.0.0.0.8.1" },
      ]) {
        assert.is(await rpcbind.set(one), true, JSON.stringify(one));
      }
      rpcbind.close();
      await run();
    });
  } finally {
    await server.close();
  }
}

/** What a tool says to each of `questions`. */
async function answers(
  daemon: RpcbindKind,
  tool: RpcbindKind,
  questions: readonly (readonly string[])[],
): Promise<Map<string, Outcome>> {
  const all = new Map<string, Outcome>();
  await withRegistrations(daemon, async () => {
    for (const [i, question] of questions.entries())
      all.set(`${i + 1}: rpcinfo ${question.join(" ")}`, await rpcinfo(tool, question));
  });
  return all;
}

testThatNeeds(
  LACK,
  "rpcinfo says the same of our rpcbind and of Debian's, errors and statistics included",
  async () => {
    const questions = [...QUESTIONS, ["-m"], ["-m", "127.0.0.1"]];
    const [debian, ours] = [
      await answers("debian", "debian", questions),
      await answers("ours", "debian", questions),
    ];
    for (const [question, answer] of debian) assert.equal([question, ours.get(question)], [question, answer]);
    const list = debian.get("1: rpcinfo ")!.stdout;
    assert.match(list, /^ 536874560 {4}3 {4}tcp {7}127\.0\.0\.1\.78\.33 {8}- {10}superuser$/m);
    assert.is(debian.get(`${QUESTIONS.indexOf(WITH_A_GAP) + 1}: rpcinfo ${WITH_A_GAP.join(" ")}`)!.code, 1);
  },
);

for (const daemon of KINDS) {
  testThatNeeds(LACK, `our rpcinfo prints and exits as Debian's does, of ${daemon} rpcbind`, async () => {
    const [debian, ours] = [
      await answers(daemon, "debian", QUESTIONS),
      await answers(daemon, "ours", QUESTIONS),
    ];
    for (const [question, { stdout, code, stderr }] of ours) {
      const expected = debian.get(question)!;
      assert.equal([question, stdout, code], [question, expected.stdout, expected.code]);
      assert.match(stderr, code === 0 ? /^$/ : /^rpcinfo-ts: .*\n$/, `${question} is explained in one line`);
    }
  });

  testThatNeeds(LACK, `our rpcinfo -m prints as Debian's does, of ${daemon} rpcbind`, async () => {
    const statistics = [["-t", "127.0.0.1", PROG, "3"], ["-m"]];
    const once = await answers(daemon, "debian", statistics);
    await withRegistrations(daemon, async () => {
      await rpcinfo("debian", statistics[0]!);
      assert.is((await rpcinfo("ours", ["-m"])).stdout, once.get("2: rpcinfo -m")!.stdout);
    });
  });
}

test.run();
