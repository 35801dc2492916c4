import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  type ConfigFormat,
  pairsOfConfig,
  type WrittenFormat,
} from "../../../../src/kv/formats/config/config-file.ts";
import type { References } from "../../../../src/kv/formats/config/config-options.ts";
import { DEPTH_MAX, FILE_BYTES_MAX } from "../../../../src/kv/formats/config/limits.ts";
import { LineError } from "../../../../src/kv/formats/line-error.ts";
import { failureOfClass } from "../../../support/failure.ts";
import fc from "../../../support/fast-check.ts";
import { fileOf } from "../../../support/snapshot-bytes.ts";

async function read(format: ConfigFormat, input: string | Buffer, chunkBytes = 1 << 16) {
  const pairs = await pairsOfConfig(fileOf(Buffer.from(input), chunkBytes).read(), format);
  return pairs && Object.fromEntries(pairs.map(({ key, value }) => [String(key), String(value)]));
}

async function rejects(format: ConfigFormat, input: string | Buffer, line: number, problem: RegExp) {
  const error = await failureOfClass(LineError, read(format, input));
  assert.match(`${error.message} [${error.remedy}]`, problem);
  assert.is(error.line, line, error.message);
}

async function readEnv(text: string, references: References): Promise<string[]> {
  const pairs = await pairsOfConfig(fileOf(Buffer.from(text), 1 << 16).read(), "env", { references });
  return pairs!.map(({ value }) => String(value));
}

const SAMPLES: Record<WrittenFormat, [text: string, pairs: Record<string, string>]> = {
  env: [
    String.raw`# comment
export VERSION=1.10
  SPACED = a b  # comment

PASSWORD=abc#def==
COLOUR=#fff
EMPTY= # comment
URL=$host/$(id)
SINGLE='a\n "ü" # b'
DOUBLE="a\n\"b\" \\n \d \$x" # comment
FOLDER="C:\\"
LINES="one
two"
export=007`,
    {
      VERSION: "1.10",
      SPACED: "a b",
      PASSWORD: "abc#def==",
      COLOUR: "#fff",
      EMPTY: "",
      URL: "$host/$(id)",
      SINGLE: 'a\\n "ü" # b',
      DOUBLE: 'a\n"b" \\n \\d $x',
      FOLDER: "C:\\",
      LINES: "one\ntwo",
      export: "007",
    },
  ],
  json: [
    `{"db": {"host": "ü\\n", "version": 1.10, "id": 12345678901234567890, "tls": false},
      "list": [1.10, "a", null, {"b": [1E400]}],
      "null": null, "map": {}, "none": [], "__proto__": {"a/b": -0}}`,
    {
      "db/host": "ü\n",
      "db/version": "1.10",
      "db/id": "12345678901234567890",
      "db/tls": "false",
      list: '[1.10,"a",null,{"b":[1E400]}]',
      null: "",
      map: "{}",
      none: "[]",
      "__proto__/a/b": "-0",
    },
  ],
  yaml: [
    `%YAML 1.1
---
db: {version: 1.10, agent: 007, tls: no, day: 2026-01-02, id: 12345678901234567890}
list: [1.10, "007", "no", true, "true", !!str 1, ~, a: b]
007: !!int 0x10
null: ~
absent:
text: "null" # comment
map: {}
lines: |
  ü $HOME
  two
...
`,
    {
      "db/version": "1.10",
      "db/agent": "007",
      "db/tls": "no",
      "db/day": "2026-01-02",
      "db/id": "12345678901234567890",
      list: '[1.10,"007","no",true,"true","1",null,{"a":"b"}]',
      "007": "0x10",
      null: "",
      absent: "",
      text: "null",
      map: "{}",
      lines: "ü $HOME\ntwo\n",
    },
  ],
};

for (const format of ["env", "json", "yaml"] as const) {
  const [text, pairs] = SAMPLES[format];

  test(`${format}: scalars keep their text, in any encoding and with any line ends`, async () => {
    for (const saved of [
      text,
      `\ufeff${text.replaceAll("\n", "\r\n")}`,
      text.replaceAll("\n", "\r"),
      Buffer.from(`\ufeff${text.replaceAll("\n", "\r\n")}`, "utf16le"),
      Buffer.from(`\ufeff${text}`, "utf16le").swap16(),
    ])
      for (const chunkBytes of [3, 1_000]) assert.equal(await read(format, saved, chunkBytes), pairs);
  });

  test(`${format}: a blank file has no content, and other bytes than text are rejected`, async () => {
    for (const blank of ["", "\ufeff \r\n", format === "json" ? "\n" : "# comment"])
      assert.is(await read(format, blank), undefined);
    await rejects(format, Buffer.from("\r\n\r\nü", "latin1"), 3, /not UTF-8/);
    await rejects(format, Buffer.from(text, "utf16le"), 1, /UTF-16 without a byte order mark/);
    await rejects(format, "  \n\0\n", 2, /zero byte/);
    await rejects(format, Buffer.alloc(FILE_BYTES_MAX + 1, " "), 1, /larger than 8 MiB/);
  });
}

test("a list is stored as the JSON that it was", async () => {
  await fc.assert(
    fc.property(fc.array(fc.jsonValue({ maxDepth: 3 })), async (list) => {
      for (const format of ["json", "yaml"] as const)
        assert.equal(await read(format, JSON.stringify({ list }, null, 1)), { list: JSON.stringify(list) });
    }),
  );
});

test("an alias copies the latest anchor, and a merge adds only the names that are missing", async () => {
  const text = `
a: &x {host: a, port: &port 1}
b: &y {host: b, user: b}
c: {port: 2, <<: [*x, *y]}
d: &x [*port]
e: *x
f: {"<<": text}`;
  assert.equal(await read("yaml", text), {
    ...{ "a/host": "a", "a/port": "1", "b/host": "b", "b/user": "b" },
    ...{ "c/port": "2", "c/host": "a", "c/user": "b", d: "[1]", e: "[1]", "f/<<": "text" },
  });
});

test("a mistake is named with its line", async () => {
  for (const [format, text, line, problem] of [
    ["env", 'A="1\n"\nB=2\nA=3', 4, /"A" occurs twice, here and on line 1/],
    ["env", "A=1\r\nB\r\n", 2, /expected NAME=VALUE/],
    ["env", "A=1\n[section]\n", 2, /expected NAME=VALUE/],
    ["env", "A=1\nB='open\nC=3", 2, /"B" has no closing '/],
    ["env", 'A="open\nB="2"', 1, /continues after the " on line 2/],
    ["json", '{"a":{"b":1},\n"a":{"c":2}}', 2, /"a" occurs twice/],
    ["json", '{"a":[{"b":1,\n"b":2}]}', 2, /"b" occurs twice/],
    ["json", '{"a":1,\n,}', 2, /expected a/],
    ["json", '{\n"a":007}', 2, /needs quotes/],
    ["json", '{\n/* note "a":1}', 2, /no closing/],
    ["json", '{/*\n*/"a":1,\n"a":2}', 3, /here and on line 2/],
    ["yaml", '// note\n{\n"a": 1}', 1, /readAsJson/],
    ["json", '{"a":{\n"b":1}', 2, /cut off/],
    ["json", '{"a":1}\n{"b":2}', 2, /readAsPairs/],
    ["json", '{\n"a":"\\ud800"}', 2, /not Unicode/],
    ["json", "\n[1]", 2, /found a list/],
    ["yaml", "1: a\n'1': b", 2, /"1" occurs twice/],
    ["yaml", "a: 1\n---\nb: 2", 2, /second document/],
    ["yaml", "---\na: 1\n...\nb: 2", 4, /second document/],
    ["yaml", "a:\n\tb: 1", 2, /not YAML: Tabs/],
    ["yaml", "a: @project.version@", 1, /write the value in quotes/],
    ["yaml", "a:\n\u00a0\u00a0b: 1", 2, /indented with a no-break space/],
    ["yaml", "a: 1\nb:\u00a02\nc: 3", 2, /has a no-break space/],
    ["json", "```json\n{}\n```", 1, /Markdown/],
    ["json", "{\n“a”: 1}", 2, /typographic/],
    ["yaml", "a: 1\n]", 2, /not YAML/],
    ["yaml", "a: 1\nb: !include other.yaml", 2, /a tag that is not supported/],
    ["yaml", "a: 1\nb: !!binary YQ==", 2, /a tag that is not supported/],
    ["yaml", "a: 1\nb: {{ name }}", 2, /placeholder/],
    ["yaml", "a: 1\nb: *.txt", 2, /write it in quotes/],
    ["yaml", "a: &x 1\nb: &x\n  c: *x", 3, /is no alias/],
    ["yaml", "a: 1\n<<: text", 2, /needs a map/],
    ["yaml", "A=1\nB=2", 1, /single value.*checkConfigFormat/],
  ] as const)
    await rejects(format, text, line, problem);
});

test("nesting is limited, also through aliases", async () => {
  const nested = (depth: number) => `${'{"a":'.repeat(depth)}1${"}".repeat(depth)}`;
  for (const format of ["json", "yaml"] as const) {
    assert.equal(Object.values((await read(format, nested(DEPTH_MAX)))!), ["1"]);
    for (const depth of [DEPTH_MAX + 1, 100_000]) await rejects(format, nested(depth), 1, /64 levels/);
  }
  const chain = Array.from({ length: 100 }, (_, at) => `a${at + 1}: &a${at + 1} [*a${at}]`);
  await rejects("yaml", ["a0: &a0 x", ...chain].join("\n"), 65, /64 levels/);
});

test("aliases cannot multiply a file beyond the limits", async () => {
  const list = (count: number, item: string) => `[${Array(count).fill(item)}]`;
  const levels = Array.from({ length: 9 }, (_, at) => `a${at + 1}: &a${at + 1} ${list(10, `*a${at}`)}`);
  await rejects("yaml", ["a0: &a0 x", ...levels].join("\n"), 7, /250000 values/);
  await rejects("yaml", `a: &a ${"x".repeat(100_000)}\nb: ${list(1_000, "*a")}`, 2, /characters/);
  const names = Array.from({ length: 1_000 }, (_, at) => `n${at}`);
  await rejects("yaml", `a: &a {${names}}\nb: {<<: ${list(1_000, "*a")}}`, 2, /250000 values/);
});

test("backticks in a .env file are quotes without escapes", async () => {
  const text = "A=`pa\"ss`\nB= `it's #1 \\n $(id)` # comment\nC=`one\ntwo`\nD=a`b`\nE=``";
  assert.equal(await read("env", text), {
    A: 'pa"ss',
    B: "it's #1 \\n $(id)",
    C: "one\ntwo",
    D: "a`b`",
    E: "",
  });
  await rejects("env", "A=1\nB=`open", 2, /no closing `/);
  await rejects("env", "A=`pwd`/bin", 1, /continues after the `/);
});

test("JSON may have comments and trailing commas", async () => {
  const text = '// first\n{"url": "http://a/*b*/", /* c */ "list": [1, // one\n true,],} // last';
  assert.equal(await read("json", text), { url: "http://a/*b*/", list: "[1,true]" });
});

test("a JSON comment that YAML would take for text is rejected, but a path or quoted text is not", async () => {
  for (const text of [
    '{\n// the port\n"port": 80}',
    '{\n/*port*/"port": 80}',
    '{\n"port": 80//http\n}',
    '{"ports": [\n// http\n80]}',
    "port: 80\n// host: a",
    '{\n//port\n"port": 80}',
    '{\n//"port": 80,\n"host": "a"}',
    '{\n//one, two\n"port": 80}',
    "a: {\n //note\n port: 80}",
    "port: 80\n/*note*/host: a",
    "host: a\nport: 80 // http",
    '# header\n{/** http */ "port": 80}',
  ])
    await rejects("yaml", text, 2, /start no comment.*readAsJson/);
  for (const [text, pairs] of [
    ["a: [/*, src/*, //cdn]\n/*: b", { a: '["/*","src/*","//cdn"]', "/*": "b" }],
    ['{"//": "/* a */", url: http://a}', { "//": "/* a */", url: "http://a" }],
    ["'//host': 'a // b' # c", { "//host": "a // b" }],
  ] as const)
    assert.equal(await read("yaml", text), pairs);
});

test("a YAML name that begins with two slashes is data", async () => {
  for (const [text, pairs] of [
    ["port: 80\n//host: a", { port: "80", "//host": "a" }],
    ["//server/My Share: rw\nfiles: src/*", { "//server/My Share": "rw", files: "src/*" }],
    ["//registry.example.com:\n  auth: x", { "//registry.example.com/auth": "x" }],
    ["{//src/api:bin: 1,\n //cdn: 2}", { "//src/api:bin": "1", "//cdn": "2" }],
  ] as const)
    assert.equal(await read("yaml", text), pairs);
});

test("YAML 1.2's booleans stay booleans in a list, and keep their text elsewhere", async () => {
  const text =
    'a: &a False\nb: [True, TRUE, FALSE, *a, !!bool "true", {True: False}, "True", !!str True, tRUE]';
  assert.equal(await read("yaml", text), {
    a: "False",
    b: '[true,true,false,false,true,{"True":false},"True","True","tRUE"]',
  });
});

test("a scalar of uncertain type is rejected only in a stored list, and only without quotes", async () => {
  const numbers = ["+1", "007", "0x10", "0o7", ".5", "1.", "1_000", "22:22", "-.inf", ".NaN"];
  for (const item of [...numbers, "no", "ON"]) {
    await rejects("yaml", `a:\n  b:\n  - c: ${item}`, 3, /in a list.*add quotes/);
    assert.equal(await read("yaml", `a: ["${item}"]`), { a: `["${item}"]` });
    assert.equal(await read("yaml", `a: ${item}\n<<: [{b: ${item}}]`), { a: item, b: item });
  }
  for (const item of ['!!int "5"', '!!null ""']) await rejects("yaml", `a:\n- ${item}`, 2, /without the tag/);
  assert.equal(await read("yaml", "a: [!!int 5, ., 1.2.3, 80:80, 5m, !!str 007, on: 1, y, 2026-01-02]"), {
    a: '[5,".","1.2.3","80:80","5m","007",{"on":1},"y","2026-01-02"]',
  });
});

test("a $ that programs read differently is rejected, with its line and without its value", async () => {
  for (const value of [
    `\${secret}`,
    `"a\n\${secret}"`,
    `"\\\\\${secret}"`,
    "$SECRET/a",
    "$host",
    "se$$cret",
    "\\$secret",
  ]) {
    const error = await failureOfClass(LineError, read("env", `host=a\nB=${value}`));
    assert.equal([error.line, error.remedy], [2, "chooseReferences"], value);
    assert.not.match(error.message, /secret/i);
  }
  for (const [written, stored] of [
    [`'\${A}$$'`, `\${A}$$`],
    [`"\\\${A}"`, `\${A}`],
    [`a # \${A}`, "a"],
    ["pa$word", "pa$word"],
    ["5$", "5$"],
    ["^a$|$1", "^a$|$1"],
  ])
    assert.equal(await read("env", `B=${written}`), { B: stored });
});

test("references are expanded from earlier lines, or kept as text", async () => {
  const cases = [
    [`x\${A}y/$A.`, "x$Ey/$E."],
    ["pa$$word\\$A", "pa$word$A"],
    [`\${E:-d}|\${E-d}|\${E}|\${PATH-d}|\${A:-d}`, "d|||d|$E"],
  ] as const;
  for (const [written, expanded] of cases) {
    const text = `A='$E'\nE=\nB=${written}`;
    assert.is((await readEnv(text, "expand")).at(-1), expanded);
    assert.is((await readEnv(text, "text")).at(-1), written);
  }
  assert.equal(await readEnv(`A=1\nB="$A\\n\\$A"\nC='$A'`, "expand"), ["1", "1\n$A", "$A"]);
});

test("a reference that cannot be expanded is rejected", async () => {
  const doubling = Array.from({ length: 40 }, (_, at) => `A${at + 1}=$A${at}$A${at}`);
  for (const [text, problem] of [
    ["A=$PATH", /no earlier line/],
    ["A=$B\nB=1", /no earlier line/],
    [`A=\${B:?unset}`, /unsupported/],
    [`A=1\nB=\${C:-\${A}}`, /unsupported/],
    ["A=1\nB=${A", /unsupported/],
    [["A0=x", ...doubling].join("\n"), /characters/],
  ] as const)
    assert.match((await failureOfClass(LineError, readEnv(text, "expand"))).message, problem);
});

test("empty YAML documents need no choice", async () => {
  for (const text of ["a: 1\n---", "a: 1\n---\n# end\n---\n", "---\n# licence\n---\na: 1"])
    assert.equal(await read("yaml", text), { a: "1" });
  await rejects("yaml", "a: 1\n---\n---\nb: 2", 3, /number 3.*chooseDocument/);
});

test.run();
