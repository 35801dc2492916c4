// test-limit-ms: 600000
// test-budget-s: 60
/** What rpcgen-ts generates for Python and Go, judged by TypeScript, by libtirpc and by rpcbind. */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { RpcServer } from "../../../src/oncrpc/index.ts";
import { Names } from "../../../src/rpcgen/emit/names.ts";
import { type NamedType, namedTypes } from "../../../src/rpcgen/resolve/model.ts";
import { type Codec, encodeXdr, stringToBytes, XdrError, XdrReader } from "../../../src/xdr/index.ts";
import * as dialect from "../../rpcgen/golden/dialect.ts";
import * as names from "../../rpcgen/golden/names.ts";
import * as order from "../../rpcgen/golden/order.ts";
import * as rfc4506 from "../../rpcgen/golden/rfc4506.ts";
import * as stock from "../../rpcgen/golden/stock.ts";
import * as zoo from "../../rpcgen/golden/zoo.ts";
import { modelOf, readGolden } from "../../rpcgen/support.ts";
import { withCServer } from "../../support/bound-calc.ts";
import { ROOT } from "../../support/child-programs.ts";
import { gauntletServices } from "../../support/gauntlet/gauntlet-service.ts";
import * as gauntlet from "../../support/gauntlet/gen/gauntlet.ts";
import {
  lackOfGo,
  lackOfPython,
  lackOfPythonTools,
  PYTHON,
  PYTHON_CLIENT,
  succeed,
} from "../../support/languages.ts";
import { lackOf, lackOfIpv6, testThatNeeds } from "../../support/needs.ts";
import { runProgram, ServerProcess } from "../../support/program.ts";
import {
  enterRpcbindNamespaces,
  MISSING_RPCBIND,
  withRpcbindProgram,
} from "../../support/rpcbind-programs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { seededRandom } from "../../support/seeded-random.ts";
import { drawn, SEED } from "../../support/seeds.ts";
import { compileGenerated, compileProgram, missingCPackages, rpcgen } from "../../support/stock-rpcgen.ts";
import { CExchange } from "../interop/exchange.ts";
import { RandomValues } from "../interop/random-value.ts";
import { checkDevices, DEVICE_X, queryInTypeScript, withReplies } from "./stubs/devices.ts";
import { buildPeer, type Language, type Peer, readFile } from "./stubs/peers.ts";

const LACK_OF_C = lackOf(missingCPackages());
const LACK_OF_RPCBIND = LACK_OF_C ?? enterRpcbindNamespaces(MISSING_RPCBIND);

const golden = (name: string): string => join(ROOT, "test", "rpcgen", "golden", `${name}.x`);
const GAUNTLET = join(ROOT, "test/support/gauntlet/gauntlet.x");
const JUDGED: ReadonlyMap<string, Readonly<Record<string, unknown>>> = new Map([
  ...Object.entries({ zoo, names, order, rfc4506, stock, dialect }).map(([name, code]) => [
    golden(name),
    code,
  ]),
  [GAUNTLET, gauntlet],
] as [string, Readonly<Record<string, unknown>>][]);
const FILES = [
  ...JUDGED.keys(),
  ...["comments", "rfc5531", "importing", "circle-two"].map(golden),
  join(ROOT, "examples/calculator/calc.x"),
  join(ROOT, "test/rpcgen/rfc/rfc1813.x"),
  join(ROOT, "test/system/clients/stubs/awkward.x"),
  DEVICE_X,
];

/** Bytes for the type with this index in a file, and what a peer must answer, or begin with. */
interface Case {
  readonly file: string;
  readonly type: number;
  readonly hex: string;
  readonly answer: string;
  /** Whether the bytes end too early, even if TypeScript meets an unknown enum value first. */
  readonly isTruncated: boolean;
}

/** What a value means, in a form that any language can make: its numbers and bytes, but for zeros and NaN. */
function leavesOf(value: unknown): string[] {
  const bytes = typeof value === "string" ? stringToBytes(value) : value;
  if (bytes instanceof Uint8Array) return bytes.length === 0 ? [] : [Buffer.from(bytes).toString("hex")];
  if (typeof value === "object" && value !== null) return Object.values(value).flatMap(leavesOf);
  const bits = Buffer.alloc(8);
  bits.writeDoubleBE(Number(value));
  return value ? [bits.toString("hex")] : [];
}

/** Reads as Python and Go do, which accept any nonzero bool. */
class PeerReader extends XdrReader {
  override bool(field?: string): boolean {
    return this.int32(field) !== 0;
  }
}

/** As `peer codecs` says it: the bytes again and their meaning, or why TypeScript refuses them. */
function answerOf(codec: Codec<unknown>, bytes: Uint8Array, allowUnknownEnums = false): string {
  try {
    const reader = new PeerReader(bytes, { allowUnknownEnums });
    const value = codec.decode(reader);
    reader.finish();
    return `${Buffer.from(encodeXdr(codec, value)).toString("hex")} ${leavesOf(value)}`;
  } catch (error) {
    if (!(error instanceof XdrError)) throw error;
    return error.code;
  }
}

interface Subject {
  readonly types: readonly NamedType[];
  readonly values: RandomValues;
  codec(type: NamedType): Codec<unknown>;
  caseOf(type: NamedType, bytes: Uint8Array): Case;
}

function subjectOf(file: string): Subject {
  const model = modelOf(readFile(file)!, { readFile: (path) => readGolden(path) });
  const named = new Names(model);
  const types = namedTypes(model);
  const codec = (type: NamedType): Codec<unknown> => JUDGED.get(file)![named.codec(type)] as Codec<unknown>;
  return {
    types,
    values: new RandomValues(named, seededRandom(SEED), "bigint"),
    codec,
    caseOf: (type, bytes) => ({
      file,
      type: types.indexOf(type),
      hex: Buffer.from(bytes).toString("hex"),
      answer: answerOf(codec(type), bytes),
      isTruncated: answerOf(codec(type), bytes, true) === "XDR_TRUNCATED",
    }),
  };
}

/** Random values, each also cut off, too long, and with one byte changed. */
function randomCases(file: string): Case[] {
  const { types, values, codec, caseOf } = subjectOf(file);
  const random = seededRandom(SEED);
  const below = (limit: number): number => Math.floor(random() * limit);
  return types.flatMap((type) =>
    Array.from({ length: drawn(12) }).flatMap(() => {
      const bytes = encodeXdr(codec(type), values.of(type));
      const changed = Buffer.from(bytes);
      changed[below(bytes.length)] = [1, 2, 0x40][below(3)]!;
      // Languages differ in the bits of a NaN that they pass on.
      const damaged = [
        bytes.subarray(0, below(bytes.length)),
        Buffer.concat([bytes, Buffer.alloc(4)]),
        changed,
      ]
        .map((one) => caseOf(type, one))
        .map((one) => ({ ...one, answer: one.answer.replace(/^\w* /, " ") }));
      return [caseOf(type, bytes), ...damaged];
    }),
  );
}

function extremeCases(): Case[] {
  const { types, caseOf } = subjectOf(golden("zoo"));
  const of = (name: string, hex: string): Case =>
    caseOf(types.find((type) => type.name === name)!, Buffer.from(hex, "hex"));
  const cases = [
    ...[127, 128, 100_000].map((depth) => of("nest", `${"00000001".repeat(depth)}00000000`)),
    of("any_points", "ffffffff"),
    of("any_bytes", "ffffffff"),
    of("any_text", "00000002ff800000"),
    of("link_first", `${"00000001".repeat(199)}00000000${"00000007".repeat(200)}`),
  ];
  assert.equal(
    cases.map(({ answer }) => /^XDR_(\w+)/.exec(answer)?.[1]),
    [undefined, "TOO_DEEP", "TOO_DEEP", "TRUNCATED", "TRUNCATED", undefined, undefined],
  );
  return cases;
}

async function casesOfC(file: string): Promise<Case[]> {
  const { types, caseOf } = subjectOf(file);
  const turns = types.flatMap((type) => new Array<NamedType>(drawn(40)).fill(type));
  const made = await new CExchange(file, modelOf(readFile(file)!)).make(
    turns.map(({ name }) => name),
    SEED,
  );
  return made.map((one, at) => {
    if (typeof one === "string") throw new Error(`C has ${one} its own value`);
    return caseOf(turns[at]!, Buffer.from(one.hex, "hex"));
  });
}

async function agrees({ command, types }: Peer, cases: readonly Case[]): Promise<void> {
  const lines = cases.map(({ file, type, hex }) => `${types.get(file)![type]} ${hex}\n`);
  const { stdout, stderr } = await runProgram(command[0]!, [...command.slice(1), "codecs"], lines.join(""));
  const answers = stdout.split("\n");
  assert.is(stderr, "");
  for (const [at, { answer, isTruncated }] of cases.entries()) {
    // Go checks the size of an optional value before it reads it. Either error is right for bytes that have both.
    if (isTruncated && answers[at] === "XDR_TRUNCATED") continue;
    const given = answer.startsWith(" ") ? answers[at]!.replace(/^\w* /, " ") : answers[at];
    assert.is(given, answer, `${lines[at]!.slice(0, 400)}, seed ${SEED}`);
  }
}

/** Makes something when it is first asked for. */
function once<T>(make: () => T): () => T {
  let made: T | undefined;
  return () => (made ??= make());
}

const ofTypeScript = once(() => [...[...JUDGED.keys()].flatMap(randomCases), ...extremeCases()]);
const ofC = once(async () => [...(await casesOfC(golden("rfc4506"))), ...(await casesOfC(GAUNTLET))]);
const gauntletInC = once(() => {
  const directory = scratchDirectory();
  const { xdr, client, dispatch } = rpcgen(GAUNTLET, directory);
  const objects = compileGenerated([xdr, client, dispatch], directory);
  return compileProgram(join(ROOT, "test/system/interop/c/unix-gauntlet.c"), objects, directory);
});

function testStubs(language: Language, lack: string | undefined): () => Promise<Peer> {
  const peer = once(() => buildPeer(language, FILES));
  const ask = async (...args: string[]): Promise<string> => succeed([...(await peer()).command, ...args]);
  const calls = (version4: string): string => `4498500 größe\nSYSTEM_ERR\n${version4}\nXDR_TOO_LONG\n`;

  testThatNeeds(lack, `${language}: RFC 4506: it reads, writes and refuses what TypeScript does`, async () =>
    agrees(await peer(), ofTypeScript()),
  );

  testThatNeeds(lack ?? LACK_OF_C, `${language}: RFC 4506: values that C makes keep their bytes`, async () =>
    agrees(await peer(), await ofC()),
  );

  testThatNeeds(lack ?? LACK_OF_C, `${language}: it calls libtirpc over a Unix-domain socket`, async () => {
    const path = join(scratchDirectory(), "c.sock");
    const server = new ServerProcess(gauntletInC(), ["server", path]);
    await server.prints(/ready/);
    assert.is(await ask("gauntlet", `unix:${path}`).finally(() => server.kill()), calls("PROG_MISMATCH"));
  });

  testThatNeeds(lack, `${language}: it calls our server over TCP, with AUTH_SYS`, async () => {
    const seen = new Set<string>();
    const server = new RpcServer({
      services: gauntletServices(),
      authenticate({ credential }) {
        if (credential.flavor === "sys")
          seen.add([credential.uid, credential.gid, credential.gids, credential.machineName].join());
        return { credential };
      },
    });
    const { port } = await server.listen({ port: 0 });
    assert.is(await ask("gauntlet", `127.0.0.1:${port}`).finally(() => server.close()), calls("1"));
    assert.equal([...seen], ["7,8,9,peer"]);
  });

  testThatNeeds(
    lack,
    `${language}: RFC 5531 §11: it joins fragments, and refuses what is no reply`,
    async () => {
      const accepted = `00000001 ${"00000000 ".repeat(4)}`;
      for (const [reply, answer] of [
        [`00000004 XID 00000000 8000001c ${accepted} 00000001 0000002a`, "42"],
        [`80000018 NOT ${accepted} 80000020 XID ${accepted} 00000001 0000002a`, "42"],
        [`80000024 XID ${accepted} 00000001 0000002a 00000000`, "BAD_REPLY"],
        ["8000000c XID 00000001 00000000", "BAD_REPLY"],
        ["80000014 XID 00000001 00000001 00000001 00000005", "AUTH_TOOWEAK"],
        ["80000014 XID 00000001 00000002 00000001 00000005", "BAD_REPLY"],
        ["ffffffff", "BAD_REPLY"],
        ["80000020 XID", "CONNECTION_LOST"],
      ] as const) {
        const given = await withReplies(reply, "end", (address) => ask("add", address));
        assert.is(given, `${answer}\n`, reply);
      }
    },
  );

  testThatNeeds(lack, `${language}: it reads odd devices with the same options as the other languages`, () =>
    checkDevices((address, timeoutMs, options) => ask("device", address, String(timeoutMs), ...options)),
  );

  testThatNeeds(lack ?? LACK_OF_RPCBIND, `${language}: RFC 1833: it finds libtirpc's server by rpcbind`, () =>
    withRpcbindProgram("debian", [], async () => {
      const hosts = lackOfIpv6() === undefined ? ["127.0.0.1", "[::1]"] : ["127.0.0.1"];
      for (const host of hosts) assert.is(await ask("add", host), "NOT_REGISTERED\n");
      await withCServer(["server", "netpath"], async () => {
        for (const host of hosts) assert.is(await ask("add", host), "42\n");
      });
    }),
  );
  return peer;
}

test("typescript: it reads odd devices with the same options as the other languages", () =>
  checkDevices(queryInTypeScript));

const inPython = testStubs("python", lackOfPython());
const inGo = testStubs("go", lackOfGo());

testThatNeeds(lackOfPython() ?? lackOfPythonTools(), "python: the code passes mypy --strict", async () => {
  const { directory } = await inPython();
  await succeed([PYTHON, "-m", "mypy", "--strict", "."], {
    cwd: directory,
    env: { MYPYPATH: PYTHON_CLIENT },
  });
});

testThatNeeds(lackOfGo(), "go: the code passes go vet, and is laid out as gofmt would do it", async () => {
  const { directory } = await inGo();
  await succeed(["go", "vet", "./..."], { cwd: directory });
  assert.is(await succeed(["gofmt", "-l", "."], { cwd: directory }), "codecs.go\n");
});

test.run();
