/** Layers under other spellings, and the formats that can only be imported. */
import { Readable } from "node:stream";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { jsonOfDocument } from "../../../../src/kv/document/document-json.ts";
import { type ConfigFormat, pairsOfLayers } from "../../../../src/kv/formats/config/config-file.ts";
import { documentOfConfig } from "../../../../src/kv/formats/config/config-writer.ts";
import type { LineError } from "../../../../src/kv/formats/line-error.ts";

type Layer = readonly [format: ConfigFormat, text: string, documents?: number[]];

async function jsonOf(...layers: Layer[]): Promise<string> {
  const files = layers.map(([format, text, documents], at) => ({
    file: `${at}.${format}`,
    format,
    documents,
    chunks: Readable.from(Buffer.from(text)),
  }));
  return jsonOfDocument(documentOfConfig(await pairsOfLayers(files, { references: "expand" }, false)));
}

const merged = async (...layers: Layer[]): Promise<unknown> => JSON.parse(await jsonOf(...layers));

const problemOf = (...layers: Layer[]): Promise<string> =>
  jsonOf(...layers).then(
    () => "accepted",
    ({ file, line, message }: LineError) => `${file}:${line}: ${message}`,
  );

test("a later layer wins over the dotted or nested spelling of its name", async () => {
  const nested = ["yaml", "db: {url: nested, user: ada}"] as const;
  const dotted = ["yaml", "db.url: dotted"] as const;
  assert.equal(await merged(nested, dotted), { db: { user: "ada" }, "db.url": "dotted" });
  assert.equal(await merged(dotted, nested), { db: { url: "nested", user: "ada" } });
  assert.equal(await merged(["yaml", "level: {org.a: 1}"], ["yaml", "level.org: 2"]), {
    level: { "org.a": 1 },
    "level.org": 2,
  });
});

test("an indexed name replaces the whole earlier list", async () => {
  const later = ["properties", "app.hosts[0]=c"] as const;
  for (const earlier of [
    ["yaml", "app: {hosts: [a, b]}"],
    ["properties", "app.hosts[0]=a\napp.hosts[1]=b"],
  ] as const)
    assert.equal(await merged(earlier, later), { "app.hosts[0]": "c" });
});

test("the documents of one file are layers", async () => {
  assert.equal(await merged(["yaml", "a: 1\nb: 1\n---\nb: 2\n---\nb: 3\n", [1, 3]]), { a: 1, b: 3 });
  const profiles = "a=1\nb=1\n#---\nb=2\n";
  assert.equal(await merged(["properties", profiles, [1, 2]]), { a: "1", b: "2" });
  assert.match(await problemOf(["properties", profiles]), "0.properties:3: a second document");
});

test("a later layer may have only comments, but no layer may be empty", async () => {
  const base = ["env", "A=1"] as const;
  for (const format of ["env", "yaml", "toml", "properties"] as const)
    assert.equal(await merged(base, [format, "# A=2\n"]), { A: 1 });
  assert.match(await problemOf(base, ["env", "\n"]), "1.env:1: the file is empty");
  assert.match(await problemOf(["env", "# A=2\n"], base), "0.env:1: the file is empty");
});

test("a .env layer refers to the names of earlier layers", async () => {
  const report = "REPORT=$HOST\nHOST=db2\nBACKUP=$HOST";
  assert.equal(await merged(["env", "HOST=db1"], ["env", report]), {
    HOST: "db2",
    REPORT: "db1",
    BACKUP: "db2",
  });
});

test("a .properties file has the syntax of java.util.Properties, and only strings", async () => {
  const text =
    "! note\nurl : jdbc\\:h2 # x\nname  Zo\\u00eb\nlong = a,\\\n    b\nempty\nversion=1.10\na\\ b=c\\n\n";
  assert.equal(await merged(["properties", text]), {
    url: "jdbc:h2 # x",
    name: "Zoë",
    long: "a,b",
    empty: "",
    version: "1.10",
    "a b": "c\n",
  });
  assert.match(await problemOf(["properties", "a=1\na=2"]), ':2: "a" occurs twice');
});

test("a TOML file keeps its tables, types and digits", async () => {
  const text = `
    tag = "1.10"
    ratio = +1_0.50
    id = 9_007_199_254_740_993
    mode = 0o644
    limit = inf
    since = 2027-01-09T10:00:00.123456Z
    db.main = { host = 'db1', on = true }
    [empty]
    [[servers]]
    ports = [80, 443]
    [servers.tls]
    "a.b" = -1
    [[servers]]
    __proto__ = 1`;
  assert.is(
    await jsonOf(["toml", text]),
    '{"tag":"1.10","ratio":10.50,"id":9007199254740993,"mode":420,"limit":"inf","since":"2027-01-09T10:00:00.123456Z",' +
      '"db":{"main":{"host":"db1","on":true}},"empty":{},"servers":[{"ports":[80,443],"tls":{"a.b":-1}},{"__proto__":1}]}',
  );
  assert.match(await problemOf(["toml", "a = 1\na = 2"]), ":2: this is not TOML");
  for (const depth of [100, 100_000]) {
    assert.match(await problemOf(["toml", `a = ${"[".repeat(depth)}${"]".repeat(depth)}`]), "levels deep");
    assert.match(await problemOf(["toml", `${"a.".repeat(depth)}a = 1`]), "levels deep");
  }
});

test("no error quotes a value", async () => {
  const problems: string[] = [];
  for (const start of [
    ..."*!&@`|>%\"'[{\\",
    "!!",
    "!a!",
    "!<",
    "!%",
    '"\\',
    '"\\u',
    "'a'",
    "[a]",
    "a: ",
    "? ",
  ])
    for (const [format, line] of [
      ["yaml", "pw: "],
      ["toml", "pw = "],
      ["json", '{"pw": '],
      ["env", "PW="],
    ] as const)
      for (const end of ["", '"', "!"]) problems.push(await problemOf([format, `${line}${start}QZQZ${end}`]));
  assert.equal(
    problems.filter((problem) => problem.includes("QZ")),
    [],
  );
  assert.ok(problems.filter((problem) => problem !== "accepted").length > 100);
});

test.run();
