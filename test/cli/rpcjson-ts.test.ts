// test-budget-s: 20
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { text as textOf } from "node:stream/consumers";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { calcV1Service } from "../../examples/calculator/calc.ts";
import { bytesIn, jsonIn } from "../../src/cli/rpcjson-ts/text-input.ts";
import { decodeValues } from "../../src/cli/rpcjson-ts/values.ts";
import { Schema } from "../../src/json/index.ts";
import { RpcServer } from "../../src/oncrpc/index.ts";
import { RpcbindServer } from "../../src/rpcbind/index.ts";
import { ROOT, run } from "../support/child-programs.ts";
import { failureOfClass } from "../support/failure.ts";
import { RealCluster } from "../support/real-cluster.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";

const CALC = join(ROOT, "examples", "calculator", "calc.x");
const DIRECTORY = scratchDirectory();
const rpcjson = (...args: string[]) =>
  run([process.execPath, join(ROOT, "bin", "rpcjson-ts"), ...args], { cwd: DIRECTORY });
const byteByByte = (bytes: Buffer) => [...bytes].map((byte) => Uint8Array.of(byte));

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const item of items) found.push(item);
  return found;
}

test("JSON, hex and base64 are read as people save them, however they arrive", async () => {
  const text = '{\r\n "a": "ä}\\\\\\""\r\n}\r\n\r\n12 "x"[]null';
  const utf16 = Buffer.from(`\ufeff${text}`, "utf16le");
  for (const saved of [Buffer.from(text), Buffer.from(`\ufeff${text}`), utf16, Buffer.from(utf16).swap16()])
    for (const chunks of [[saved], byteByByte(saved)])
      assert.equal(
        (await all(jsonIn(chunks, 100))).map(({ value, line }) => [line, value]),
        [
          [1, { a: 'ä}\\"' }],
          [5, 12],
          [5, "x"],
          [5, []],
          [5, null],
        ],
      );
  assert.match(
    (await failureOfClass(Error, all(jsonIn([utf16.subarray(2)], 100)))).message,
    "byte order mark",
  );
  for (const [form, written] of [
    ["hex", "61 62:6\r\n364"],
    ["base64", "YQ==\r\nYmM=ZA\n\n"],
  ] as const)
    for (const chunks of [[Buffer.from(written)], byteByByte(Buffer.from(written))])
      assert.is(Buffer.concat(await all(bytesIn(chunks, form))).toString(), "abcd");
  for (const written of ["AAAAAAAAAAE\nAAAAAAAAAAI\n", "AAAAAQ==A==="])
    for (const chunks of [[Buffer.from(written)], byteByByte(Buffer.from(written))])
      assert.match(await all(bytesIn(chunks, "base64")).then(() => "read", String), "is not base64");
});

test("values are decoded across chunks, and the offset of an error counts from the start of the input", async () => {
  const values: unknown[] = [];
  const reading = {
    codec: new Schema("struct s { string name<4>; };").type("s"),
    xdr: {},
    limitBytes: 100,
    take: (value: unknown) => values.push(value),
    pause: async () => {},
  };
  const failure = await decodeValues(
    byteByByte(Buffer.from("00000001610000000000000000000005", "hex")),
    reading,
  ).catch(String);
  assert.equal(values, [{ name: "a" }, { name: "" }]);
  assert.match(failure!, "value 3: s.name: length 5 exceeds 4, at byte 12");
});

test("a template is encoded and decoded, with record marks, in base64", async () => {
  assert.match(
    (await rpcjson("list", CALC)).stdout,
    /program CALC = \d+, version CALC_V1 = 1\n.*CALC_ADD\(calc_args\) = 1/s,
  );
  const { stdout: template } = await rpcjson("template", CALC, "CALC_ADD");
  writeFileSync(join(DIRECTORY, "args.json"), template + template.replace("0", "7"));
  const flags = ["--format=base64", "--records"];
  writeFileSync(
    join(DIRECTORY, "args.txt"),
    (await rpcjson("encode", CALC, "calc_args", "args.json", ...flags)).stdout,
  );
  const decoded = await rpcjson("decode", CALC, "calc_args", "args.txt", ...flags);
  assert.is(decoded.stdout, '{"left":0,"right":0}\n{"left":7,"right":0}\n');
  const wrong = await rpcjson("decode", CALC, "calc", "args.txt");
  assert.equal([wrong.code, wrong.stderr.includes("calc_args")], [2, true]);
});

test("call fails if its reader exits before the last call, and reports how far it got", async () => {
  let calls = 0;
  const add = () => ({ ok: true, value: ++calls }) as const;
  await using server = new RpcServer({ services: [calcV1Service({ add })] });
  const { port } = await server.listen();
  for (const [values, expected] of [
    [3, 3],
    [1, 0],
  ] as const) {
    calls = 0;
    const child = spawn(process.execPath, [
      join(ROOT, "bin", "rpcjson-ts"),
      "call",
      CALC,
      "CALC_ADD",
      `127.0.0.1:${port}`,
      "-",
    ]);
    child.stdout.destroy();
    child.stdin.end('{"left":1,"right":1}\n'.repeat(values));
    const [stderr, [code]] = await Promise.all([textOf(child.stderr), once(child, "close")]);
    assert.equal([code, calls], [expected, 1]);
    assert.match(stderr, expected === 0 ? /^$/ : /stopped after value 1\n$/);
  }
});

test("a procedure is called over each transport, by address or by rpcbind, with a credential", async () => {
  const service = calcV1Service({
    add: ({ left }, { credential }) => ({
      ok: true,
      value: left + (credential.flavor === "sys" ? credential.uid : 0),
    }),
  });
  const server = new RpcServer({ services: [service] });
  const rpcbind = await RpcbindServer.start({ port: 0 });
  const at = await server.listen();
  rpcbind.register({ ...service, netid: "tcp", at });
  rpcbind.register({ ...service, netid: "udp", at: await server.listenUdp() });
  await server.listenUnix(join(DIRECTORY, "socket"));
  const bound = ["127.0.0.1", `--rpcbind-port=${rpcbind.port}`];
  const call = (name: string, json: string, [to, ...flags]: string[]) =>
    rpcjson("call", CALC, name, to!, json, ...flags);
  try {
    for (const way of [[`127.0.0.1:${at.port}`], bound, [...bound, "--udp"], ["unix:socket"]])
      assert.is(
        (await call("CALC_ADD", '{"left":40,"right":0}', [...way, "--uid=2"])).stdout,
        '{"ok":true,"value":42}\n',
      );
    const misfit = await call("CALC_ADD", '{"left":"40"}', bound);
    assert.equal(
      [misfit.code, misfit.stderr],
      [1, 'rpcjson-ts: args.left: expected a whole number, found "40"\n'],
    );
    assert.is((await call("CALC_DIVIDE", '{"left":1,"right":1}', bound)).code, 3);
  } finally {
    await Promise.all([server.close(), rpcbind.stop()]);
  }
});

test("the store takes a put and a get that are made of kv.x alone", async () => {
  const cluster = await RealCluster.prepare();
  try {
    for (const server of cluster.servers) server.start();
    const { address } = await cluster.leader();
    const kv = join(ROOT, "idl", "kv.x");
    const key = { text: "mykey" };
    const put = {
      ...JSON.parse((await rpcjson("template", kv, "KV_PUT")).stdout),
      key,
      value: { text: "Hello" },
    };
    assert.match(
      (await rpcjson("call", kv, "KV_PUT", address, JSON.stringify(put))).stdout,
      '"status":"KV_OK"',
    );
    const get = JSON.stringify({ key, revision: 0, consistency: "KV_LINEARIZABLE" });
    assert.match(
      (await rpcjson("call", kv, "KV_GET", address, get, "--text")).stdout,
      '"value":{"text":"Hello"}',
    );
  } finally {
    await cluster.stop();
  }
});

test("the .x file of an included header is read, and --with is advised if it is not found", async () => {
  writeFileSync(join(DIRECTORY, "block.x"), '%#include "types.h"\nstruct block { hash parent; };\n');
  const { stderr } = await rpcjson("template", "block.x", "block");
  assert.match(stderr, "--with types.x");
  assert.not.match(stderr, "--import");
  writeFileSync(join(DIRECTORY, "types.x"), "typedef opaque hash[2];");
  assert.equal(JSON.parse((await rpcjson("template", "block.x", "block")).stdout), { parent: "0000" });
});

test("the error for a deeply nested value names --depth-limit, which accepts it", async () => {
  writeFileSync(join(DIRECTORY, "deep.x"), "struct deep { deep *next; int value; };");
  writeFileSync(join(DIRECTORY, "deep.hex"), "00000001".repeat(199) + "00000000".repeat(201));
  const decode = ["decode", "deep.x", "deep", "deep.hex", "--format=hex"];
  assert.match((await rpcjson(...decode)).stderr, "--depth-limit");
  assert.is((await rpcjson(...decode, "--depth-limit=200")).stdout.match(/value/g)?.length, 200);
});

test("--uid of another user does not send the groups of this process", async () => {
  const groups: number[] = [];
  const service = calcV1Service({
    add(_args, { credential }) {
      if (credential.flavor === "sys") groups.push(credential.gid, ...credential.gids);
      return { ok: true, value: 0 };
    },
  });
  const server = new RpcServer({ services: [service] });
  const { port } = await server.listen();
  await rpcjson(
    "call",
    CALC,
    "CALC_ADD",
    `127.0.0.1:${port}`,
    '{"left":0,"right":0}',
    `--uid=${process.getuid!() + 1}`,
  );
  await server.close();
  assert.equal(groups, [65_534]);
});

test("each group of --gids is checked, and the usage error is printed once", async () => {
  const { code, stderr } = await rpcjson("call", CALC, "CALC_ADD", "unix:none", "--gids=7,wheel");
  assert.is(code, 2);
  assert.match(stderr, /^rpcjson-ts: .*--gids.*'7,wheel' is invalid.*\(see rpcjson-ts --help\)\n$/);
});

test.run();
