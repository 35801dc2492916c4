/** Documents and types over HTTP. `http.test.ts` runs these on both engines. */
import * as assert from "uvu/assert";
import { eventually } from "../../support/eventually.ts";
import type { HttpCaller, Json, Sent } from "../../support/http-api.ts";
import type { HttpBehaviour } from "./http-edge-cases.ts";

const yaml = (body: string, headers: Record<string, string> = {}): Sent => ({
  body,
  headers: { "content-type": "application/yaml", ...headers },
});

async function put(caller: HttpCaller, prefix: string, text: string): Promise<number> {
  const { status, json } = await caller.ask(`PUT documents/${prefix}`, yaml(text));
  assert.is(status, 200, json.detail);
  return json.revision;
}

const read = async (caller: HttpCaller, target: string): Promise<string> =>
  (await caller.ask(`GET documents/${target}`)).bytes.toString();

const lines = (count: number, value: string): string =>
  Array.from({ length: count }, (_, at) => `name${at}: ${value}\n`).join("");

const summary = ({ changes }: Json): string[] =>
  changes.map(
    ({ key, previous, value, type }: Json) => `${key} ${previous?.type}:${previous?.value} ${type}:${value}`,
  );

async function waitingRequests({ port }: HttpCaller): Promise<number> {
  const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  return Number(/^sundial_resource_used\{resource="http_waits"\} (\d+)/m.exec(metrics)![1]);
}

export const DOCUMENT_BEHAVIOURS: Record<string, HttpBehaviour> = {
  async "a document keeps its types in both formats, and its ETag follows every change"(a, b, kv) {
    assert.is(await a.outcome("GET documents/shop/"), "404 NOT_FOUND");
    await put(
      a,
      "shop/",
      'version: "1.10"\nproxy: null\ndb: {port: 5432, hosts: [a, b]}\nann: {example.com/team: core}\n',
    );
    const first = await b.ask("GET documents/shop/");
    assert.equal(first.json, {
      ann: { "example.com/team": "core" },
      db: { hosts: ["a", "b"], port: 5432 },
      proxy: null,
      version: "1.10",
    });
    const text = await b.ask("GET documents/?prefix=shop/", { headers: { accept: "application/yaml" } });
    assert.equal(
      [text.headers["content-type"], text.headers.etag, text.bytes.toString()],
      [
        "application/yaml",
        first.headers.etag,
        'ann:\n  example.com/team: core\ndb:\n  hosts:\n    - a\n    - b\n  port: 5432\nproxy: null\nversion: "1.10"\n',
      ],
    );
    const tags = new Set([first.headers.etag]);
    await kv.put("shop2/other", "");
    await using _lock = await kv.lock("shop/lock");
    const unchanged = { headers: { "if-none-match": first.headers.etag! } };
    assert.is(await a.outcome("GET documents/shop/", unchanged), "304");
    for (const change of [
      () => kv.delete("shop/db/port"),
      () => kv.put("shop/db/port", "1"),
      () => kv.delete("shop/proxy"),
    ]) {
      await change();
      tags.add((await a.ask("GET documents/shop/", unchanged)).headers.etag);
    }
    assert.is(tags.size, 4);
    assert.equal(
      (await a.ask(`GET documents/shop/?revision=${first.headers["sundial-revision"]}`)).json,
      first.json,
    );
    assert.equal((await a.ask("GET documents/shop/?metadata")).json.settings.at(-1), {
      key: "shop/version",
      value: "1.10",
      type: "string",
    });
  },

  async "a read waits for a change of the document, and for its creation"(a, b, kv) {
    const idle = await waitingRequests(a);
    const whileWaiting = async (sent: Sent, change: () => Promise<unknown>) => {
      const waiting = a.ask("GET documents/waited/?waitMs=60000", sent);
      await eventually("the read waits", async () => (await waitingRequests(a)) > idle || undefined);
      await change();
      return waiting;
    };
    const created = await whileWaiting({}, () => put(b, "waited/", "a: 1\nb: 2"));
    assert.equal(created.json, { a: 1, b: 2 });
    const sent = { headers: { "if-none-match": created.headers.etag! } };
    assert.is(await a.outcome("GET documents/waited/?waitMs=50", sent), "304");
    assert.equal((await whileWaiting(sent, () => kv.delete("waited/a"))).json, { b: 2 });
    assert.equal((await a.ask("GET documents/waited/?waitMs=60000", sent)).json, { b: 2 });
    await kv.put("waited/b/below", "makes the keys no document");
    assert.equal((await whileWaiting(sent, () => kv.delete("waited/b/below"))).json, { b: 2 });
  },

  async "a dry run lists the changes with their types, and If-Match applies exactly those"(a, b, kv) {
    await put(a, "dry/", 'version: "1.10"\nold: 1\nsame: x');
    const next = "version: 1.10\nnew: null\nsame: x";
    const { json: preview } = await a.ask("PUT documents/dry/?dryRun", yaml(next));
    assert.equal(summary(preview), [
      "dry/new undefined:undefined null:",
      "dry/old number:1 undefined:undefined",
      "dry/version string:1.10 number:1.10",
    ]);
    assert.is(await read(b, "dry/"), '{"old":1,"same":"x","version":"1.10"}\n');
    const { json: applied } = await b.ask("PUT documents/dry/", yaml(next, { "if-match": preview.etag }));
    assert.equal(applied.changes, preview.changes);
    assert.is(await read(a, "dry/"), '{"new":null,"same":"x","version":1.10}\n');
    assert.is((await kv.get("dry/new"))?.modRevision, applied.revision);
    for (const headers of [{ "if-match": preview.etag }, { "if-none-match": "*" }])
      assert.is(await a.outcome("PUT documents/dry/", yaml("a: 1", headers)), "412 CONFLICT");
    assert.is(await a.outcome("PUT documents/dry2/", yaml("a: 1", { "if-match": "*" })), "412 CONFLICT");
    assert.is(await a.outcome("PUT documents/dry2/", yaml("a: 1", { "if-none-match": "*" })), "200");
  },

  async "writing back what was read changes nothing, and an edit changes only its own key"(a, _b, kv) {
    const flags = '{"on": true, "name": "caf\\u00e9"}';
    await put(
      a,
      "round/",
      'version: "1.10"\nnone: null\nempty: {}\ntext: "a\\nb\\n"\nann: {a.b/c: 1}\ntls: off\nyes: True\npages: {404: a}',
    );
    await kv
      .txn()
      .put("round/flags", flags)
      .put("round/list", "[1, 2]")
      .put("round/time", "12:30 x")
      .commit();
    await kv.put("round/temporary", "on call", { ttlMs: 600_000 });
    for (const format of ["json", "yaml"]) {
      const { bytes, headers } = await a.ask(`GET documents/round/?format=${format}`);
      assert.equal((await a.ask(`PUT documents/round/?format=${format}`, { body: bytes })).json.changes, []);
      assert.is((await a.ask("GET documents/round/")).headers.etag, headers.etag);
    }
    const text = await read(a, "round/?format=yaml");
    const { json } = await a.ask(
      "PUT documents/round/",
      yaml(text.replace("true", "false").replace(/temporary.*\n/, "")),
    );
    assert.equal(summary(json), [`round/flags json:${flags} json:{"on":false,"name":"café"}`]);
    assert.equal(json.skipped, [{ key: "round/temporary", reason: "lease" }]);
    const refused = await a.ask("PUT documents/round/", yaml(text.replace("on call", "away")));
    assert.equal([refused.status, refused.json.key], [409, "round/temporary"]);
  },

  async "a replacement with a base changes only what was edited, and JSON keeps the spellings of the rest"(
    a,
    b,
    kv,
  ) {
    const text = "one: {port: 1, pool: 1}\ntwo: {port: 1, pool: 1}\ntls: off\nold: 1";
    const base = await put(a, "merged/", text);
    await kv.txn().put("merged/one/port", "2").put("merged/theirs", "x").delete("merged/two/pool").commit();
    const edited = text.replace("pool: 1", "pool: 9").replace("old: 1", "ours: null");
    assert.is(await b.outcome(`PUT documents/merged/?base=${base}`, yaml(edited)), "200");
    const merged = await a.ask("GET documents/merged/");
    assert.equal(merged.json, {
      one: { pool: 9, port: 2 },
      ours: null,
      theirs: "x",
      tls: "off",
      two: { port: 1 },
    });
    const rival = yaml(text.replace("port: 1", "port: 3"));
    assert.equal((await b.ask(`PUT documents/merged/?base=${base}&dryRun`, rival)).json.conflicts, [
      { key: "merged/one/port" },
    ]);
    assert.is(await b.outcome(`PUT documents/merged/?base=${base}`, rival), "409 CONFLICT");
    assert.is(
      await b.outcome(`PUT documents/merged/?base=${base}`, yaml(`${text}\ntheirs: {below: 1}`)),
      "409 CONFLICT",
    );

    const { json } = await a.ask("PUT documents/merged/?format=json", { body: { ...merged.json, ours: 1 } });
    assert.equal(summary(json), ["merged/ours null: number:1"]);
    assert.match(await read(b, "merged/?format=yaml"), "theirs: x\ntls: off\n");
    await kv.put("merged/registered/a", "", { ttlMs: 600_000 });
    assert.is(await a.outcome("PUT documents/merged/", yaml("registered: none")), "409 CONFLICT");
  },

  async "simultaneous replacements leave one of the documents, and no mix"(a, b) {
    const texts = Array.from({ length: 8 }, (_, at) => `{"own${at}":"${at}","shared":${at}}\n`);
    await Promise.all(texts.map((text, at) => put(at % 2 ? a : b, "raced/", text)));
    assert.ok(texts.includes(await read(a, "raced/")));
  },

  async "a repeated write of a document or a type gets its first response, and writes nothing"(a, b, kv) {
    const start = await put(a, "once/", "a: 1");
    const etag = (await a.ask("GET documents/once/")).headers.etag!;
    const requests: [string, Sent][] = [
      ["PUT documents/once/", yaml('a: "2"', { "if-match": etag })],
      ["PUT documents/once/", yaml("b: null")],
      [`POST rollback/once/?to=${start}`, {}],
      ["PUT keys/once/c?type=string", { body: "3" }],
      ["PUT keys/once/d?type=string&ttlMs=600000", { body: "4" }],
    ];
    for (const [at, [line, sent]] of requests.entries()) {
      const keyed = { ...sent, headers: { ...sent.headers, "idempotency-key": `once-${at}` } };
      const [first, twin] = await Promise.all([a.ask(line, keyed), b.ask(line, keyed)]);
      assert.ok(first.status < 300, `${line}: ${first.bytes}`);
      await kv.txn().put("once/a", `later ${at}`).put("once/c", "later").commit();
      const later = await read(a, "once/");
      const again = await b.ask(line, keyed);
      assert.equal([twin.json, again.json, again.status], [first.json, first.json, first.status], line);
      assert.is(await read(a, "once/"), later);
    }
    const keyed = { "idempotency-key": "once-1" };
    assert.is(await a.outcome("PUT documents/once/", yaml("c: 1", keyed)), "422 INVALID");
    await kv.compact((await kv.put("once/a", "last")).revision);
    assert.is(await a.outcome("PUT documents/once/", yaml("b: null", keyed)), "504 UNCERTAIN");
  },

  async "a rollback restores values and types of several revisions as one"(a, b, kv) {
    const first = await put(a, "back/", 'version: "1.10"\nproxy: null');
    await put(a, "back/", "version: 1.2\nproxy: squid\nextra: 1");
    await kv.put("back/extra/below", "makes the keys no document");
    const broken = await a.ask("GET documents/back/");
    assert.equal([broken.status, broken.json.key], [409, "back/extra"]);
    const { json: preview } = await b.ask(`POST rollback/back/?to=${first}&dryRun`);
    assert.equal(summary(preview).slice(2), [
      "back/proxy string:squid null:",
      "back/version number:1.2 string:1.10",
    ]);
    assert.is(
      await b.outcome(`POST rollback/back/?to=${first}`, { headers: { "if-match": '"1-1"' } }),
      "412 CONFLICT",
    );
    const { json } = await b.ask(`POST rollback/back/?to=${first}`, {
      headers: { "if-match": preview.etag },
    });
    assert.equal(json.changes, preview.changes);
    assert.is(await read(a, "back/"), '{"proxy":null,"version":"1.10"}\n');
    assert.is(await a.outcome(`POST rollback/back/?to=${json.revision + 1_000}`), "400 FUTURE_REVISION");
    assert.is(await a.outcome("POST rollback/back/?to=10m"), "400 INVALID");
  },

  async "a large document can be read and edited, and a large change names its command"(a, _b, kv) {
    const start = await put(a, "large/", "name0: 0");
    const refused = await a.ask("PUT documents/large/", yaml(lines(3_000, "1")));
    assert.is(refused.status, 413);
    assert.match(
      refused.json.command,
      /^kv_client --server=\S+ import --format=yaml --add-prefix=large\/ --delete-others /,
    );
    const fill = async (from: number, to: number) => {
      for (let first = from; first < to; first += 100) {
        const txn = kv.txn();
        for (let at = first; at < first + 100; at++) txn.put(`large/name${at}`, "1");
        await txn.commit();
      }
    };
    await fill(0, 3_000);
    const { json } = await a.ask("PUT documents/large/", yaml(lines(3_000, "1").replace("1", "2")));
    assert.equal(summary(json), ["large/name0 number:1 number:2"]);
    assert.is(Object.keys((await a.ask("GET documents/large/")).json).length, 3_000);
    const rollback = await a.ask(`POST rollback/large/?to=${start}&dryRun`);
    assert.match(rollback.json.command, `rollback --prefix=large/ --to=${start} --batches`);
    await fill(3_000, 5_000);
    const largest = await read(a, "large/?format=yaml");
    assert.equal((await a.ask("PUT documents/large/", yaml(largest))).json.changes, []);
    await kv.put("large/beyond", "1");
    assert.match((await a.ask("GET documents/large/")).json.command, "export --format=json --prefix=large/");
  },

  async "bad documents are refused with their cause, also aliases and depth at the size limit"(a) {
    await put(a, "kept/", "a: 1");
    const padded = (text: string): string => `${text}\n#`.padEnd(512 << 10, "x");
    const names = Array.from({ length: 40 }, (_, at) => `n${at + 1}: &n${at + 1} [*n${at}, *n${at}]`);
    const cases: [string, Sent, number, RegExp][] = [
      ["kept/", yaml(padded(["n0: &n0 x", ...names].join("\n"))), 413, /more than 5000 values/],
      ["kept/", yaml(`a: &a ${"x".repeat(500_000)}\nb: [${"*a,".repeat(4_000)}]`), 413, /characters/],
      ["kept/", yaml(`a: ${"[".repeat((512 << 10) - 3)}`), 400, /64 levels/],
      ["kept/", yaml(`a: [${"1,".repeat(250_000)}]`), 413, /YAML tokens/],
      ["kept/?format=json", { body: '{"a":'.repeat(100_000) }, 400, /64 levels/],
      ["kept/", yaml(`${padded("a: 2")}x`), 413, /524288/],
      ["kept/", yaml("a: 1\nb: [\n"), 400, /^line \d: this is not YAML/],
      ["kept/", yaml("# nothing"), 400, /empty/],
      ["kept/?format=json", { body: "{}" }, 400, /empty/],
      ["kept/", yaml(""), 400, /empty/],
      ["kept/", yaml(`? ${"k".repeat(5_000)}\n: 1`), 413, /longer than 4096/],
      [
        "kept/",
        { body: "a: 2", headers: { "content-type": "application/x-www-form-urlencoded" } },
        415,
        /Content-Type/,
      ],
      ["kept", yaml("a: 2"), 400, /end with a separator/],
    ];
    for (const [target, sent, status, detail] of cases) {
      const answer = await a.ask(`PUT documents/${target}`, sent);
      assert.match(answer.json.detail, detail);
      assert.is(answer.status, status, answer.json.detail);
    }
    assert.is(await read(a, "kept/"), '{"a":1}\n');
    assert.is(await a.outcome("PUT documents/kept/", yaml(padded("a: &a [1]\nb: *a"))), "200");
  },

  async "a single key has a type, which a put can choose or bring back"(a, b, kv) {
    const first = await put(a, "one/", 'version: "1.10"\nann: {example.com/team: core}\nport: 1');
    const typing = async (target: string) => (await b.ask(`GET types/one/${target}`)).json;
    assert.equal(await typing("version"), { type: "string", hasMarks: true, holdsMarks: false });
    await put(a, "one/", "version: 2\nport: 1");
    assert.equal(
      [(await typing("version")).type, (await typing(`version?revision=${first}`)).type],
      ["number", "string"],
    );
    await a.ask(`PUT keys/one/version?typeAt=${first}`, { body: "1.10" });
    assert.is(await a.outcome(`PUT keys/one/ann/example.com/team?typeAt=${first}`, { body: "core" }), "201");
    await a.ask("PUT keys/one/port?type=null", { body: "null" });
    assert.is(await read(b, "one/"), '{"ann":{"example.com/team":"core"},"port":null,"version":"1.10"}\n');
    assert.is(await a.outcome("PUT keys/one/port?type=number", { body: "1\n" }), "400 INVALID");
    assert.is(
      await a.outcome("PUT keys/one/port?type=string", { headers: { "if-match": '"1"' } }),
      "412 CONFLICT",
    );
    assert.equal((await typing("version/below")).conflict, { key: "one/version" });
    assert.equal((await typing("ann")).conflict, { key: "one/ann/example.com/team" });
    assert.is((await typing("other")).conflict, undefined);

    const { revision } = await kv.put("one/.sundial-types", '{"port":"null"}');
    for (const route of ["keys", "search", "log"])
      assert.not.match(
        (await b.ask(`GET ${route}?prefix=one/&withoutMarks`)).bytes.toString(),
        "sundial-types",
      );
    const [entry] = (await b.ask("GET log?prefix=one/&withoutMarks")).json.entries;
    assert.equal(entry.changes, [{ kind: "retype", key: "one/version", modRevision: revision }]);
  },
};
