import { deepStrictEqual } from "node:assert";
import { Readable } from "node:stream";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { parse } from "yaml";
import { documentOf } from "../../../../src/kv/document/document.ts";
import { DocumentError } from "../../../../src/kv/document/document-error.ts";
import {
  pairsOfConfig,
  pairsOfLayers,
  type WrittenFormat,
} from "../../../../src/kv/formats/config/config-file.ts";
import {
  documentOfConfig,
  hasWrittenForm,
  textOfDocument,
} from "../../../../src/kv/formats/config/config-writer.ts";
import type { EnvReader } from "../../../../src/kv/formats/config/env-writer.ts";
import { LineError } from "../../../../src/kv/formats/line-error.ts";
import { failureOfClass } from "../../../support/failure.ts";
import fc from "../../../support/fast-check.ts";
import { anyDocument, anyText } from "../../../support/generated-documents.ts";

const chunksOf = (text: string): Readable => Readable.from(Buffer.from(text));

async function converted(
  text: string,
  from: WrittenFormat,
  to: WrittenFormat,
  reader?: EnvReader,
): Promise<string> {
  return textOfDocument(documentOfConfig((await pairsOfConfig(chunksOf(text), from))!), to, { reader });
}

function written(value: string, format: WrittenFormat): Promise<string> {
  return textOfDocument(documentOf("", [{ key: Buffer.from("A"), value: Buffer.from(value) }]), format, {
    reader: "compose",
  });
}

test("a generated document keeps its meaning in JSON, and in both versions of YAML", () =>
  fc.assert(
    fc.asyncProperty(anyDocument, async (document) => {
      const yaml = await converted(JSON.stringify(document), "json", "yaml");
      for (const version of ["1.1", "1.2"] as const) deepStrictEqual(parse(yaml, { version }), document);
      const json = await converted(yaml, "yaml", "json");
      deepStrictEqual(JSON.parse(json), document);
      assert.ok(await hasWrittenForm(Buffer.from(yaml), "yaml"));
      assert.ok(await hasWrittenForm(Buffer.from(json), "json"));
    }),
    { numRuns: 200 },
  ));

test("a generated value keeps its text in a .env file", () =>
  fc.assert(
    fc.asyncProperty(
      anyText.filter((text) => !/[\0`]/.test(text)),
      async (text) => {
        const [pair] = (await pairsOfConfig(chunksOf(await written(text, "env")), "env"))!;
        assert.is(String(pair!.value), text);
      },
    ),
    { numRuns: 200 },
  ));

test("YAML keeps the spelling of numbers, and quotes a doubtful value only if the file did", async () => {
  const text = `version: 1.10
id: 12345678901234567890123
debug: True
mode: 0644
agent: "007"
tls: no
country: "no"
day: 2026-01-02
routes:
  - id: 12345678901234567890123
    hosts:
      - a.example
  - []
script: |
  one

    two
`;
  assert.is(await converted(text, "yaml", "yaml"), text);
  assert.is(await converted('a: !!int "5"\nb: !!str 5\n', "yaml", "yaml"), 'a: 5\nb: "5"\n');
});

test("a number that YAML 1.1 would read as a string gets a tag, unless a YAML file had none", async () => {
  const json = '{"a":1e-05,"b":1.5e3,"c":1.5e+3,"d":[2E5]}';
  const yaml = "a: !!float 1e-05\nb: !!float 1.5e3\nc: 1.5e+3\nd:\n  - !!float 2E5\n";
  assert.is(await converted(json, "json", "yaml"), yaml);
  for (const version of ["1.1", "1.2"] as const) deepStrictEqual(parse(yaml, { version }), JSON.parse(json));
  assert.is((await converted(yaml, "yaml", "json")).replace(/\s/g, ""), json);
  assert.is(await converted(`${yaml}commit: 12e45\n`, "yaml", "yaml"), `${yaml}commit: 12e45\n`);
});

test("a .env file keeps its names, and ordinary names need no marks", async () => {
  const text =
    "PORT=80\nON=true\nEMPTY=\nA='x $y'\nB=\"it's \\$y\"\nhttp_proxy=a\nLogging__Level=b\nlog.level=c\n";
  assert.is(await converted(text, "env", "env", "compose"), text);
  const marks = (await pairsOfConfig(chunksOf(text), "env"))!.map(({ mark }) => mark ?? "-");
  assert.is(marks.join(" "), "- - - - - variable variable variable");
});

test("a value that a format cannot hold is an error", async () => {
  assert.is(await written("`id`", "env"), "A='`id`'\n");
  assert.match((await failureOfClass(DocumentError, written("it's `id`", "env"))).message, "cannot read");
  assert.match((await failureOfClass(DocumentError, written('{"a":1,"a":2}', "yaml"))).message, "as JSON");
});

test("a variable starts with a digit only if a .env file had that name", async () => {
  const error = await failureOfClass(DocumentError, converted("2fa: {secret: x}", "yaml", "env"));
  assert.match(error.message, /"2fa\/secret".*2FA_SECRET.*starts with a digit/);
  assert.is(await converted("auth: {2fa: x}", "yaml", "env"), "AUTH_2FA=x\n");
  assert.is(await converted("2FA=x", "env", "env"), "2FA=x\n");
});

test("input that would come out differently is rejected", async () => {
  for (const [format, text, problem] of [
    ["yaml", "a/b: {x: 1}\na: {b: {y: 2}}", /"a\/b\/y" would be read as a part of the entry "a\/b"/],
    ["yaml", "a: 1\n.sundial-types: x", /must not end with/],
    ["env", "a=1\ndb.url=jdbc\\:h2", /\.properties/],
  ] as const) {
    const error = await failureOfClass(LineError, pairsOfConfig(chunksOf(text), format));
    assert.match(error.message, problem);
    assert.is(error.line, 2);
  }
  assert.is(
    await converted("DIR=C:\\users\nlog.dir='C\\:'\n", "env", "env"),
    "DIR='C:\\users'\nlog.dir='C\\:'\n",
  );
});

function merged(earlier: unknown, later: unknown): unknown {
  const isMap = (value: unknown): value is object =>
    typeof value === "object" && value !== null && !Array.isArray(value);
  if (!isMap(earlier) || !isMap(later)) return later;
  const entries = new Map(Object.entries(earlier));
  for (const [name, value] of Object.entries(later)) entries.set(name, merged(entries.get(name), value));
  return Object.fromEntries(entries);
}

test("layers merge their maps, and any other value replaces the earlier one", () =>
  fc.assert(
    fc.asyncProperty(fc.array(anyDocument, { minLength: 2, maxLength: 6 }), async (documents) => {
      const layers = documents.map(
        (document) =>
          ({ file: "layer", format: "json", chunks: chunksOf(JSON.stringify(document)) }) as const,
      );
      const json = await textOfDocument(documentOfConfig(await pairsOfLayers(layers, {}, false)), "json");
      deepStrictEqual(JSON.parse(json), documents.reduce<unknown>(merged, {}));
    }),
  ));

test("a .env layer must name the key that it replaces", async () => {
  const base = ["yaml", "db: {host: dev}"] as const;
  const pairsOf = (...layers: (readonly [WrittenFormat, string])[]) =>
    pairsOfLayers(
      layers.map(([format, text]) => ({ file: `a.${format}`, format, chunks: chunksOf(text) })),
      {},
      false,
    );
  const variable = ["env", "A=1\nDB_HOST=prod"] as const;
  for (const layers of [
    [base, variable],
    [variable, base],
  ]) {
    const error = await failureOfClass(LineError, pairsOf(...layers));
    assert.match(error.message, /"DB_HOST" and "db\/host" in a.yaml.*write "db\/host"/);
    assert.is(error.line, 2);
  }
  const accepted = await pairsOf(base, ["env", "db/host=prod\nDB_PORT=1"]);
  assert.is(await textOfDocument(documentOfConfig(accepted), "env"), "DB_HOST=prod\nDB_PORT=1\n");
});

test.run();
