import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ExportLines } from "../../../src/kv/formats/export-lines.ts";
import { LineError } from "../../../src/kv/formats/line-error.ts";
import { type InputPair, pairsOfFile } from "../../../src/kv/formats/pair-file.ts";
import { failureOfClass } from "../../support/failure.ts";
import fc from "../../support/fast-check.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { ETCD_LACK, RealEtcd } from "../../support/real-etcd.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

async function read(input: string | Buffer, chunkBytes = 1 << 16): Promise<InputPair[]> {
  const bytes = Buffer.from(input);
  async function* chunks() {
    for (let at = 0; at < bytes.length; at += chunkBytes) yield bytes.subarray(at, at + chunkBytes);
  }
  const all = [];
  for await (const pairs of pairsOfFile(chunks())) all.push(...pairs);
  return all;
}

const texts = (pairs: InputPair[]) =>
  pairs.map(({ key, value, expiry }) => `${key}=${value}${expiry === "expiring" ? " expires" : ""}`);

test("what export writes is read back byte for byte, however it is cut into chunks", async () => {
  const bytes = fc
    .oneof(fc.uint8Array(), fc.string({ unit: "binary" }), fc.constantFrom("\ufffd", "\ufeff", '"kvs":['))
    .map((some) => Buffer.from(some as string));
  const pairs = fc.array(
    fc.tuple(
      bytes.filter(({ length }) => length > 0),
      bytes,
    ),
  );
  await fc.assert(
    fc.property(pairs, fc.integer({ min: 2, max: 50 }), async (all, chunkBytes) => {
      const lines = new ExportLines({ prefix: Buffer.alloc(0), exclude: [] }, false);
      const metadata = {
        createRevision: 1,
        modRevision: 1,
        keyVersion: 1,
        size: 0,
        isLevel: false,
        isLock: false,
        lease: undefined,
      };
      const found = await read(
        Buffer.concat([lines.add(all.map(([key, value]) => ({ key, value, ...metadata }))), lines.end()]),
        chunkBytes,
      );
      assert.equal(
        found.map(({ key, value }) => [key, value]),
        all,
      );
    }),
  );
});

test("the elements of a list give the same pairs, lines and errors, whether or not a chunk ends within them", async () => {
  const element = fc.constantFrom(
    '{"key":"a","value":"}{"}',
    '{ "key": "],[", "value": "ä" }',
    '{"key":"b","value":"\\"}"}',
    '{"key":"c",\r\n"value":""}',
    '{"key":"d","value":"","export":{"prefix":""}}',
    '{"key":"e","value":"1","value":"2"}',
    '{"key":"f" "value":""}',
    '{"key":"g\n","value":""}',
  );
  const outcome = (text: string, chunkBytes?: number) =>
    read(text, chunkBytes).catch((error: LineError) => [error.line, error.message]);
  await fc.assert(
    fc.property(
      fc.array(element, { maxLength: 3 }),
      fc.constantFrom(",", ",\n", "\r,"),
      async (elements, comma) => {
        const text = `{"pairs":[${elements.join(comma)}]}`;
        assert.equal(await outcome(text), await outcome(text, 4));
      },
    ),
  );
});

test("the files of consul and of range are recognised, in any encoding and with any line ends", async () => {
  const consul = JSON.stringify(
    [
      { key: "a/", flags: 0, value: "" },
      { key: "ä", flags: 7, value: "w7w=" },
    ],
    null,
    "\t",
  );
  const range =
    '{"revision":3,"pairs":[{"key":"a/","value":""},\n{"key":"ä","valueHex":"C3BC"}],"more":false}\n';
  for (const text of [consul, range])
    for (const saved of [
      text,
      `\ufeff\n${text.replaceAll("\n", "\r")}`,
      Buffer.from(`\ufeff${text}`, "utf16le"),
      Buffer.from(`\ufeff${text}`, "utf16le").swap16(),
    ])
      for (const chunkBytes of [2, 3, 1000])
        assert.equal(texts(await read(saved, chunkBytes)), ["a/=", "ä=ü"]);
});

test("a mistake is named with its line", async () => {
  const good = '{"key":"a","value":"b"}\r\n';
  for (const [bad, line, problem] of [
    ['{"key":"a","value":"b}\n', 2, /a " is missing/],
    [`{"key":"a","value":"b"\n${good}`, 2, /a } is missing/],
    ['{"key":"a",\n"value":"b",}', 3, /not JSON/],
    ['{“key”:"a"}', 2, /typographic/],
    ['{"key":"a","value":5}', 2, /value in quotes/],
    ['{"key":"a","valeu":""}', 2, /unexpected field "valeu"/],
    ['{"key":"a"}', 2, /either "value" or "valueHex"/],
    ['{"key":"a","value":"\\ud800"}', 2, /not Unicode/],
    ['{"key":"a","flags":0,"value":"plain text"}', 2, /not base64/],
    ['[{"key":"a","value":"YQ=="}]', 2, /text or base64/],
    ['{"header":{},"kvs":[\n', 3, /cut off/],
    ['{"key":"YQ==","mod_revision":2}', 2, /--keys-only/],
    ['{"key":"a","value":"1","key":"b","value":"2"}', 2, /twice/],
    ["a=b", 2, /expected {/],
    ['{"header":{},"succeeded":true,"responses":[]}', 2, /"succeeded"/],
    ['{"header":{},"deleted":3}', 2, /counts keys/],
    ['{"key":"a","value":"","export":null}', 2, /"prefix"/],
    [Buffer.from('{"key":"\xe4"}', "latin1"), 2, /not UTF-8/],
    [Buffer.from("{}", "utf16le"), 2, /without a byte order mark/],
  ] as const) {
    const error = await failureOfClass(LineError, read(Buffer.concat([Buffer.from(good), Buffer.from(bad)])));
    assert.match(error.message, problem);
    assert.is(error.line, line, error.message);
  }
});

test("a compressed file is identified", async () => {
  assert.match((await failureOfClass(LineError, read(gzipSync("{}")))).message, /gzip/);
});

testThatNeeds(ETCD_LACK, "what etcdctl prints is read, unless it lacks keys or values", async () => {
  const etcd = await RealEtcd.start();
  try {
    const etcdctl = (...args: string[]) =>
      execFileSync("etcdctl", [`--endpoints=${etcd.urls[0]}`, "--command-timeout=60s", ...args]).toString();
    const get = (...flags: string[]) => etcdctl("get", "--prefix", "/", "-w", "json", ...flags);
    assert.equal(await read(get()), []);
    etcdctl("put", "/a", "ü\n");
    etcdctl("put", "/b", "");
    etcdctl("put", "/c", "x", `--lease=${etcdctl("lease", "grant", "600").split(" ")[1]}`);
    for (const text of [get(), JSON.stringify(JSON.parse(get()), null, 2)])
      assert.equal(texts(await read(text, 7)), ["/a=ü\n", "/b=", "/c=x expires"]);
    assert.match((await failureOfClass(LineError, read(get("--limit=1")))).message, /--limit/);
    assert.match((await failureOfClass(LineError, read(get("--keys-only")))).message, /--keys-only/);
    assert.equal(texts(await read(etcdctl("del", "/a", "--prev-kv", "-w", "json"))), ["/a=ü\n"]);
    const snapshot = join(scratchDirectory(), "snapshot.db");
    etcdctl("snapshot", "save", snapshot);
    assert.match((await failureOfClass(LineError, read(readFileSync(snapshot)))).message, /etcd snapshot/);
  } finally {
    await etcd.stop();
  }
});

test("U+FFFD is valid text", async () => {
  assert.equal(texts(await read('{"key":"key","value":"\ufffd"}', 2)), ["key=\ufffd"]);
});

test.run();
