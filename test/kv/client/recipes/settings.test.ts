/** What the shared scenarios of live settings leave to TypeScript: Standard Schemas, arguments and messages. */
import { toStandardJsonSchema } from "@valibot/to-json-schema";
import { test } from "uvu";
import * as assert from "uvu/assert";
import * as v from "valibot";
import * as yup from "yup";
import { z } from "zod";
import { SettingsReader } from "../../../../src/kv/client/recipes/settings-value.ts";
import { json, type KvSchema } from "../../../../src/kv/index.ts";
import { Deadline } from "../../../../src/kv/platform/deadline.ts";
import { processClock } from "../../../../src/kv/platform/process-clock.ts";
import { simulated } from "../stage.ts";

function read<Value>(schema: KvSchema<Value>, values: readonly (readonly [string, string])[]) {
  const state = values.map(([name, value]) => ({
    key: `s/${name}`,
    value: Buffer.from(value).toString("latin1"),
  }));
  return new SettingsReader([Buffer.from("s/")], schema).read(state, new Deadline(processClock, 60_000));
}

async function problemOf(...args: Parameters<typeof read>): Promise<{ message: string; summary: string }> {
  const reading = await read(...args);
  if (!("error" in reading)) throw new Error("the settings are valid");
  return { message: reading.error.message, summary: reading.summary };
}

test("a value keeps the document's type if the schema accepts it, and large numbers stay text", async () => {
  const values = [
    [".sundial-types", '{"none":"null","quoted":"string"}'],
    ["ids", "[1,12345678901234567890,1e999]"],
    ["name", "Zoë"],
    ["none", ""],
    ["on", "TRUE"],
    ["quoted", "1"],
  ] as const;
  assert.equal(await read(z.unknown(), values), {
    value: { ids: [1, "12345678901234567890", "1e999"], name: "Zoë", none: null, on: true, quoted: "1" },
  });
});

test("a null does not become an empty string", async () => {
  const values = [
    [".sundial-types", '{"host":"null"}'],
    ["host", ""],
  ] as const;
  assert.match((await problemOf(z.object({ host: z.string() }), values)).message, "s/host: ");
});

test("a null is missing only for a field that does not allow it", async () => {
  const values = [["a", '{"n":null}']] as const;
  const under = (a: z.ZodType) => z.object({ a });
  for (const [n, expected] of [
    [z.int().default(5), { n: 5 }],
    [z.coerce.number().default(5), { n: 5 }],
    [z.int().nullable().default(5), { n: null }],
    [z.int().optional(), {}],
  ] as const) {
    const union = z.union([z.object({ n }), z.object({ other: z.int().default(0) })]);
    for (const a of [z.object({ n }), union])
      assert.equal(await read(under(a), values), { value: { a: expected } });
  }
  for (const a of [z.object({ n: z.coerce.string() }), z.record(z.string(), z.int())])
    assert.is((await problemOf(under(a), values)).summary, "the schema rejects s/a/n");
});

test("the name __proto__ changes no prototype", async () => {
  const reading = await read(z.unknown(), [["__proto__/admin", "true"]]);
  assert.is(JSON.stringify(reading), '{"value":{"__proto__":{"admin":true}}}');
});

test("a schema without declared types works as long as it changes no value", async () => {
  const values = [
    [".sundial-types", '{"tag":"string"}'],
    ["db/debug", "false"],
    ["db/port", "5432"],
    ["hosts", '["a"]'],
    ["ratio", "0.50"],
    ["tag", "1.10"],
    ["unknown/size", "5"],
  ] as const;
  const known = { db: { debug: false, port: 5432 }, hosts: ["a"], ratio: 0.5, tag: "1.10" };
  const db = v.object({ debug: v.boolean(), port: v.number() });
  const strict = v.object({ db, hosts: v.array(v.string()), ratio: v.number(), tag: v.string() });
  assert.equal(await read(strict, values), { value: known });
  const casting = yup.object({ ratio: yup.number(), tag: yup.string() });
  assert.equal(await read(casting, values), { value: { ...known, unknown: { size: 5 } } });
});

test("without declared types, a cast, a fallback or a wrong type is an error that names the remedy", async () => {
  const values = [["a/version", "1.10"]] as const;
  const fallback = v.fallback(v.string(), "none");
  const renamed = v.pipe(
    v.object({ version: v.unknown() }),
    v.transform(({ version }) => ({ name: String(version) })),
  );
  for (const schema of [
    yup.object({ a: yup.object({ version: yup.string() }) }),
    v.object({ a: v.object({ version: fallback }) }),
    v.object({ a: v.fallback(v.optional(v.object({ version: v.string() })), undefined) }),
    v.object({ a: v.object({ version: v.string() }) }),
    v.object({ a: renamed }),
  ]) {
    const { summary } = await problemOf(schema, values);
    assert.match(summary, /s\/a\/version; the schema does not declare its types.*toStandardJsonSchema/);
  }
});

test("Valibot and Yup get the stored text once they declare their types", async () => {
  const values = [["a/version", "1.10"]] as const;
  const checked = v.pipe(
    v.string(),
    v.check((text) => text !== ""),
  );
  const union = v.union([v.object({ version: v.fallback(checked, "none") }), v.object({ id: v.bigint() })]);
  const casting = yup.object({ a: yup.object({ version: yup.string() }) });
  const types = { properties: { a: { properties: { version: { type: "string" } } } } };
  const declared = { "~standard": { ...casting["~standard"], jsonSchema: { input: () => types } } };
  for (const schema of [toStandardJsonSchema(v.object({ a: union })), declared])
    assert.equal(await read<unknown>(schema, values), { value: { a: { version: "1.10" } } });
});

test("a missing field takes a name that differs only in case, - and _", async () => {
  const schema = z.object({ rateLimit: z.object({ perUser: z.int() }).default({ perUser: 1 }) });
  assert.equal(await read(schema, [["rate_limit/PER-USER", "5"]]), { value: { rateLimit: { perUser: 5 } } });
  const both = [
    ["rate-limit/perUser", "2"],
    ["rate_limit/perUser", "3"],
  ] as const;
  assert.match((await problemOf(schema, both)).summary, 'set as both "rate-limit" and "rate_limit"');
  assert.equal(await read(schema, [...both, ["rateLimit/perUser", "4"]]), {
    value: { rateLimit: { perUser: 4 } },
  });
});

test("a value gets its declared type inside a union, and under a coercion or a catch", async () => {
  const login = z.object({ user: z.string(), password: z.string() });
  const values = [
    ["auth/password", "123456"],
    ["auth/user", "1.10"],
  ] as const;
  for (const auth of [
    z.union([login, z.object({ token: z.string() })]),
    z.union([login, z.object({ token: z.string().optional() })]),
    z.union([z.object({ password: z.int(), token: z.string() }), login]),
    z.union([z.object({ password: z.int(), user: z.literal("root") }), login]),
    z.object({ user: z.coerce.string(), password: z.string().catch("none") }),
    z.intersection(z.object({ user: z.coerce.string() }), z.object({ password: z.coerce.string() })),
    z.record(z.string(), z.coerce.string()),
  ])
    assert.equal(await read(z.object({ auth, id: z.bigint().optional() }), values), {
      value: { auth: { user: "1.10", password: "123456" } },
    });
});

test("a value keeps its type if a member of a union declares that type", async () => {
  const schema = z.union([z.object({ to: z.email() }), z.object({ to: z.int() })]);
  assert.equal(await read(schema, [["to", "5"]]), { value: { to: 5 } });
});

test("recursive unions do not multiply the work", async () => {
  const tree: z.ZodType = z.lazy(() =>
    z.union([z.object({ in: tree }), z.object({ in: tree, n: z.int().optional() }), z.coerce.string()]),
  );
  const reading = await read(tree, [[`${"in/".repeat(59)}in`, "1.10"]]);
  assert.match(JSON.stringify(reading), '{"in":"1.10"}');
});

test("an error has the schema's messages, and its summary has none", async () => {
  const schema = z.object({ port: z.int("no integer").max(65_535, "too large") });
  assert.equal(await problemOf(schema, [["port", "70000"]]), {
    message: "the settings under s/ cannot be decoded: s/port: too large",
    summary: "the schema rejects s/port",
  });
  const many = Array.from({ length: 12 }, (_, at) => [`k${at}`, "text"] as const);
  assert.match((await problemOf(z.record(z.string(), z.int()), many)).summary, /s\/k9, and 2 more$/);
});

test("a schema that throws makes the state invalid", async () => {
  const schema = z.object({ url: z.string().transform((text) => new URL(text)) });
  assert.is((await problemOf(schema, [["url", "s3cret"]])).summary, "the schema has thrown an exception");
});

simulated("a namespace's settings need no further prefix, and ignore its codec", async ({ kv }) => {
  const schema = z.object({ host: z.string().default("localhost") });
  await using settings = await kv.namespace("shop/", { codec: json() }).config("", schema);
  const hosts = [];
  for await (const { host } of settings) {
    hosts.push(host);
    if (host === "db1") break;
    await kv.put("shop/host", "db1");
  }
  assert.equal(hosts, ["localhost", "db1"]);
});

simulated("a slow asynchronous schema never brings an older value back", async ({ kv }) => {
  const started = Promise.withResolvers<void>();
  const resumed = Promise.withResolvers<void>();
  const schema = z.object({ n: z.int().default(0) }).refine(async ({ n }) => {
    if (n !== 1) return true;
    started.resolve();
    await resumed.promise;
    return true;
  });
  await using settings = await kv.config("slow/", schema);
  const cache = await kv.cache({ prefix: "slow/" });
  await kv.put("slow/n", "1");
  await started.promise;
  await cache.waitFor((await kv.put("slow/n", "2")).revision);
  assert.equal([settings.value, settings.isCurrent], [{ n: 0 }, false]);
  resumed.resolve();
  for await (const { n } of settings) if (n === 2) break;
  await kv.get("slow/n");
  assert.equal([settings.value, settings.isCurrent], [{ n: 2 }, true]);
});

simulated("a timeout or a signal ends a schema that hangs", async ({ kv, sleep }) => {
  const schema = z
    .object({ n: z.int().default(0) })
    .refine(({ n }) => n !== 1 || new Promise<boolean>(() => {}));
  const errors: string[] = [];
  await using settings = await kv.config("hung/", schema, { onError: ({ message }) => errors.push(message) });
  await kv.put("hung/n", "1");
  assert.match(
    await kv.config("hung/", schema, { timeoutMs: 500 }).then(String, String),
    "within the timeout",
  );
  const cancelled = new AbortController();
  void sleep(500).then(() => cancelled.abort());
  assert.match(
    await kv.config("hung/", schema, { signal: cancelled.signal }).then(String, String),
    "KvCancelledError",
  );
  await kv.put("hung/n", "2");
  for await (const { n } of settings) if (n === 2) break;
  assert.match(errors.join(), "within the timeout");
});

simulated("without onError, an invalid change and the end are warnings", async ({ kv, warnings, sleep }) => {
  await using settings = await kv.config("w/", z.object({ n: z.int().default(0) }), { maxBytes: 100 });
  await kv.put("w/n", "many");
  await sleep(1_000);
  await kv.put("w/n", "x".repeat(100));
  await sleep(1_000);
  assert.equal(warnings, ["SUNDIAL_INVALID_VALUE", "SUNDIAL_CACHE_ENDED"]);
  assert.equal(settings.value, { n: 0 });
});

simulated("leaving a loop that waits ends it at once", async ({ kv }) => {
  await using settings = await kv.config("quiet/", z.object({}));
  const loop = settings.values();
  await loop.next();
  const waiting = loop.next();
  await loop.return();
  assert.ok((await waiting).done);
});

simulated("wrong arguments are rejected by name", async ({ kv }) => {
  const schema = z.object({});
  const messageOf = (call: Promise<unknown>): Promise<string> => call.then(() => "accepted", String);
  assert.match(await messageOf(kv.config([], schema)), "between 1 and 64 prefixes");
  assert.match(await messageOf(kv.config("s/", {} as never)), "takes a Standard Schema");
  assert.match(await messageOf(kv.config("s/", schema, { prefix: "x" } as never)), "prefix");
  assert.match(await messageOf(kv.config("s/", schema, { onError: 1 as never })), "onError must be");
  assert.match(await messageOf(kv.config("s/", schema, { fallbackFile: "" })), "fallbackFile is empty");
  assert.match(await messageOf(kv.config("s/", schema, { fallbackFile: "." })), "is not a copy of settings");
  assert.match(await messageOf(kv.config("s/", schema, { signal: AbortSignal.abort() })), "KvCancelledError");
});

test.run();
