import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "uvu";
import type { ConventionName } from "../../../src/kv/document/conventions.ts";
import {
  type DocumentMap,
  type DocumentNode,
  documentOf,
  mergeInto,
} from "../../../src/kv/document/document.ts";
import { DocumentError } from "../../../src/kv/document/document-error.ts";
import { indentJson, jsonOfDocument } from "../../../src/kv/document/document-json.ts";
import { mergeSpellings } from "../../../src/kv/document/spellings.ts";
import { variablesOf } from "../../../src/kv/document/variables.ts";

interface Vector {
  readonly name: string;
  readonly prefix: string;
  readonly pairs: { key?: string; keyHex?: string; value?: string; valueHex?: string; isLock?: boolean }[];
  readonly document?: unknown;
  readonly error?: { code: string; key?: string };
}

const VECTORS = new URL("../../system/clients/documents.json", import.meta.url);
const { cases } = JSON.parse(readFileSync(VECTORS, "utf8")) as { cases: Vector[] };

function bytesOf(text: string | undefined, hex: string | undefined): Buffer {
  return text === undefined ? Buffer.from(hex!, "hex") : Buffer.from(text);
}

function vectorForm(node: DocumentNode): unknown {
  if (node.kind !== "map") return [node.kind, node.text];
  return Object.fromEntries(Array.from(node.entries, ([name, value]) => [name, vectorForm(value)]));
}

for (const { name, prefix, pairs, document, error } of cases)
  test(`shared vector: ${name}`, () => {
    const stored = pairs.map(({ key, keyHex, value, valueHex, isLock }) => ({
      key: bytesOf(key, keyHex),
      value: bytesOf(value, valueHex),
      isLock,
    }));
    for (const ordered of [stored, stored.toReversed()]) {
      const rebuild = (): unknown => vectorForm(documentOf(Buffer.from(prefix), ordered));
      if (error === undefined) assert.deepEqual(rebuild(), document);
      else assert.throws(rebuild, { code: error.code, ...(error.key && { key: Buffer.from(error.key) }) });
    }
  });

function documentWith(values: Record<string, string>): DocumentMap {
  const pairs = Object.entries(values).map(([key, value]) => ({
    key: Buffer.from(`app/${key}`),
    value: Buffer.from(value),
  }));
  return documentOf("app/", pairs);
}

function environmentOf(values: Record<string, string>, convention?: ConventionName): Record<string, string> {
  const variables = variablesOf(documentWith(values), convention);
  return Object.fromEntries(Array.from(variables, ([name, { text }]) => [name, text]));
}

test("JSON keeps the digits of numbers, and is indented as JSON.stringify does it", () => {
  const exact = documentWith({ a: "1.10", b: "[12345678901234567890123]", c: "True" });
  assert.equal(jsonOfDocument(exact), '{"a":1.10,"b":[12345678901234567890123],"c":true}');
  const json = jsonOfDocument(documentWith({ "a/b": '[ 1, [ ], { }, {"x" : "[\\",: \\\\"} ]', c: "{ x" }));
  assert.equal(indentJson(json), JSON.stringify(JSON.parse(json), undefined, 2));
});

// The names are from "Configuration in .NET", on Microsoft Learn.
test("the convention dotnet keeps the spelling of names, and indexes lists", () => {
  const settings = {
    "Logging/LogLevel/Microsoft.AspNetCore": "Warning",
    "Position:Title": "Editor",
    Sinks: '[{"Name": "ToEmail", "Args": {"Version": 1.10, "To": null, "None": {}}}, [], "a\\"b"]',
  };
  assert.deepEqual(environmentOf(settings, "dotnet"), {
    "Logging__LogLevel__Microsoft.AspNetCore": "Warning",
    Position__Title: "Editor",
    Sinks__0__Name: "ToEmail",
    Sinks__0__Args__Version: "1.10",
    Sinks__0__Args__To: "",
    Sinks__1: "",
    Sinks__2: 'a"b',
  });
});

// The names are from "Binding From Environment Variables", in the manual of Spring Boot.
test("the convention spring removes dashes, and indexes lists", () => {
  const settings = {
    "spring/main/log-startup-info": "false",
    "my/service": '[{"other": "a,b"}]',
    "your.service[0].other": "c",
  };
  assert.deepEqual(environmentOf(settings, "spring"), {
    SPRING_MAIN_LOGSTARTUPINFO: "false",
    MY_SERVICE_0_OTHER: "a,b",
    YOUR_SERVICE_0_OTHER: "c",
  });
});

test("a name that would set another variable, or grow without bound, is an error", () => {
  assert.throws(() => environmentOf({ "LD_PRELOAD=x": "1" }, "dotnet"), /= or NUL/);
  assert.throws(() => environmentOf({ a: '[{"b\\u0000": 1}]' }, "dotnet"), /= or NUL/);
  assert.throws(
    () => environmentOf({ a: `${"[".repeat(50_000)}1${"]".repeat(50_000)}` }, "spring"),
    /1000 characters/,
  );
});

test("a variable's name is its path in capitals, and its content is the stored text", () => {
  assert.deepEqual(
    environmentOf({ port: "80", "db/max-size": "1.10", "a.b/hosts": '["x"]', on: "True", no: "" }),
    {
      PORT: "80",
      DB_MAX_SIZE: "1.10",
      A_B_HOSTS: '["x"]',
      ON: "True",
      NO: "",
    },
  );
});

test("a name from a .env file stays as it is, unless no such file could have it", () => {
  const marks = JSON.stringify({ http_proxy: "variable", "PATH=x": "variable" });
  assert.deepEqual(
    environmentOf({ ".sundial-types": marks, http_proxy: "a", HTTP_PROXY: "b", "PATH=x": "c" }),
    {
      http_proxy: "a",
      HTTP_PROXY: "b",
      PATH_X: "c",
    },
  );
});

test("keys that cannot be variables are an error that names them", () => {
  assert.throws(
    () => environmentOf({ "db/host": "a", db_host: "b" }),
    new DocumentError(
      "SAME_VARIABLE",
      "app/db_host",
      'and the key "app/db/host" would both be the variable DB_HOST; rename one of them',
    ),
  );
  assert.throws(() => environmentOf({ a: "x\0y" }), { code: "NOT_A_VARIABLE" });
  assert.throws(() => environmentOf({ "": "x" }), { code: "NOT_A_VARIABLE" });
});

test("a later layer replaces the variable that the framework takes for the same, and a whole list", () => {
  const variables = (convention: "dotnet" | "spring", ...layers: Record<string, string>[]) => {
    const documents = layers.map((pairs, layer) =>
      documentOf(
        "",
        Object.entries(pairs).map(([key, value]) => ({ key, value })),
        layer,
      ),
    );
    return Array.from(
      variablesOf(documents.reduce(mergeInto), convention),
      ([name, { text }]) => `${name}=${text}`,
    );
  };
  assert.deepEqual(variables("dotnet", { "Db/Host": "dev" }, { DB__HOST: "prod" }), ["DB__HOST=prod"]);
  assert.throws(() => variables("dotnet", { "Db/Host": "a", DB__HOST: "b" }), /both be the variable/);
  for (const shared of [{ hosts: '["a","b"]' }, { "hosts[0]": "a", "hosts[1]/name": "b" }])
    assert.deepEqual(variables("spring", shared, { "hosts[0]": "prod" }), ["HOSTS_0=prod"]);
  assert.deepEqual(variables("spring", { "hosts[0]": "a", "hosts[1]": "b" }, { hosts: '["prod"]' }), [
    "HOSTS_0=prod",
  ]);
});

test("another spelling overrides a setting unless one layer has both", () => {
  const merged = (...layers: Record<string, string>[]) => {
    const documents = layers.map((pairs) =>
      documentOf(
        "",
        Object.entries(pairs).map(([key, value]) => ({ key, value })),
      ),
    );
    return JSON.parse(jsonOfDocument(mergeSpellings(documents)));
  };
  assert.deepEqual(merged({ maxSize: "1" }, { max_size: "2" }), { maxSize: 2 });
  assert.deepEqual(merged({ "user/name": "a", username: "b" }, { username: "c" }), {
    user: { name: "a" },
    username: "c",
  });
  assert.deepEqual(merged({ "10.0.1.11": "1" }, { "10.0.11.1": "2" }), { "10.0.1.11": 1, "10.0.11.1": 2 });
});

test.run();
