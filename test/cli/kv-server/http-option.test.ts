import { test } from "uvu";
import * as assert from "uvu/assert";
import { httpSettings } from "../../../src/cli/kv-server/http-option.ts";
import type { ServerFlags } from "../../../src/cli/kv-server/server-options.ts";

const settings = (flags: Partial<ServerFlags>) =>
  httpSettings({ http: "9101", httpData: true, ...flags } as ServerFlags)!;

test("CORS is off by default, and origins are normalized to the form that browsers send", () => {
  assert.equal(settings({}).origins, []);
  assert.equal(settings({ httpOrigins: "https://App.test:443/, http://[::1]:3000," }).origins, [
    "https://app.test",
    "http://[::1]:3000",
  ]);
});

test("--http-origins rejects anything but an exact origin, and needs the API", () => {
  for (const httpOrigins of [
    "*",
    "null",
    "app.test",
    "https://*.test",
    "https://app.test/path",
    "http://a:b",
  ])
    assert.throws(() => settings({ httpOrigins }), /--http-origins/);
  assert.throws(() => settings({ httpOrigins: "https://app.test", httpData: false }), /--http-data/);
});

test("--http-names also works for the status page alone", () => {
  assert.equal(settings({ httpNames: "kv.test.:80", httpData: false }).names, ["kv.test"]);
});

test.run();
