// test-budget-s: 30
// test-limit-ms: 300000
/** What the store means over HTTP, on both engines. `HttpCaller` holds each answer to the OpenAPI file. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { KvClient } from "../../../src/kv/client/kv-client.ts";
import { ROUTES } from "../../../src/kv/front/http/routes.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import { HttpCaller, type Json, PATHS } from "../../support/http-api.ts";
import { PATIENT, startHttpCluster } from "../../support/http-cluster.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { ETCD_LACK, RealEtcd } from "../../support/real-etcd.ts";
import { DOCUMENT_BEHAVIOURS } from "./http-documents.ts";
import { EDGE_CASES, type HttpBehaviour } from "./http-edge-cases.ts";
import { HISTORY_BEHAVIOURS, WITH_STAMPS, WITHOUT_STAMPS } from "./http-history.ts";
import { isSelected } from "./selected-engine.ts";

const BEHAVIOURS: Record<string, HttpBehaviour> = {
  async "any bytes are a key or a value, and a path is taken as it came"(a, b) {
    const value = Buffer.alloc(1 << 20, Buffer.from([0, 0xff, 0x0d, 0x0a]));
    for (const key of ["k/%00%ff%3F%25+", "k/../x//y/", "..", "%6b".repeat(4_096)]) {
      const { status, headers } = await a.ask(`PUT keys/${key}`, { body: value });
      const read = await b.ask(`GET keys/?key=${key.replace("+", "%2B")}`);
      assert.equal([status, read.headers.etag, read.bytes.equals(value)], [201, headers.etag, true]);
      assert.is(await b.outcome(`PUT keys/${key}`), "200");
      assert.is(
        (await a.ask(`HEAD keys/${key}?revision=${JSON.parse(headers.etag!)}`)).headers["content-length"],
        "1048576",
      );
    }
    const { entries } = (await b.ask("GET keys?prefix=k/&separator=/&values")).json;
    assert.equal(
      entries.map(({ keyHex, level, value }: Json) => [keyHex ?? level, value]),
      [
        ["6b2f00ff3f252b", ""],
        ["k/../", undefined],
      ],
    );
    assert.equal(
      [await a.outcome("DELETE keys/.."), await b.outcome("DELETE keys/.."), await b.outcome("GET keys/..")],
      ["200", "404 NOT_FOUND", "404 NOT_FOUND"],
    );
    assert.equal(
      (await b.ask("GET history/..?limit=2")).json.changes.map(({ kind }: Json) => kind),
      ["delete", "put"],
    );
  },

  async "a lease lists its keys in order, in pages that continue on any server"(a, b) {
    const { id } = (await a.ask("POST leases", { body: { ttlMs: 600_000 } })).json;
    // Together, the names exceed the size of a response.
    const keys = Array.from({ length: 300 }, (_, at) => `leased/${1_000 + at}`.padEnd(4_000, "x"));
    for (const key of keys.toReversed()) await a.ask(`PUT keys/${key}?lease=${id}`);
    await a.ask(`PUT keys/${keys.pop()}`);
    const first = (await a.ask(`GET leases/${id}`)).json;
    const rest = (await b.ask(`GET leases/${id}?cursor=${first.cursor}`)).json;
    assert.equal(
      [first.id, first.ttlMs, first.keys, first.hidden, rest.cursor],
      [id, 600_000, 299, 0, undefined],
    );
    assert.equal(
      [...first.entries, ...rest.entries].map(({ key }: Json) => key),
      keys,
    );
    await a.ask(`DELETE leases/${id}`);
    assert.equal(
      [await b.outcome(`GET leases/${id}`), await b.outcome("GET leases/xyz")],
      ["410 GONE", "400 INVALID"],
    );
  },

  async "a search finds parts of names, and continues on any server"(a, b) {
    for (const key of ["a/%C3%84.x", "a/b/%C3%A4", "ax", "%ff%C3%A4"]) await a.ask(`PUT keys/s/${key}`);
    const first = (await a.ask("GET search?prefix=s/&contains=%C3%A4&limit=2")).json;
    assert.equal(first.entries, [{ key: "s/a/b/ä" }, { key: "s/a/Ä.x" }]);
    const found = async (query: string) => (await b.ask(`GET search?prefix=s/&${query}`)).json.entries;
    const binary = { keyHex: "732fffc3a4" };
    assert.equal(await found(`contains=%C3%A4&cursor=${first.cursor}`), [binary]);
    assert.equal([await found("contains=%ff"), await found("contains=%fe")], [[binary], []]);
    assert.equal(await found("contains=.x"), [{ key: "s/a/Ä.x" }]);
    assert.equal(await found("separator=/"), [{ level: "s/a/" }, { key: "s/ax" }, binary]);
    assert.is(await b.outcome("GET search?separator=ab"), "400 INVALID");
  },

  async "lock entries are left out of ranges, and withLocks includes and marks them"(a, b) {
    const { place, ticket, url } = (await a.ask("POST locks/marked/a", { body: { ttlMs: 600_000 } })).json;
    const data = "marked/b/0000000000000001";
    await a.ask(`PUT keys/${data}?ttlMs=600000`);
    const { entries } = (await b.ask("GET keys?prefix=marked/&withLocks")).json;
    assert.equal([entries[0].isLock, entries[1].isLock], [true, undefined]);
    assert.is((await b.ask(`GET keys/${place}?metadata`)).json.isLock, true);
    for (const route of ["keys?", "search?", `watch?from=${ticket}&`]) {
      const { json } = await b.ask(`GET ${route}prefix=marked/`);
      assert.match(JSON.stringify((await b.ask(`GET ${route}prefix=marked/&withLocks`)).json), place);
      assert.is((await b.ask(`GET ${route}prefix=marked/&withLocks&withoutLocks`)).status, 400);
      assert.equal(
        (json.entries ?? json.changes).map(({ key }: Json) => key),
        [data],
        route,
      );
    }
    const txn = (fields: string) =>
      a.ask("POST txn", { body: JSON.parse(`{"then": [{"prefix": "marked/", ${fields}}]}`) });
    assert.is((await txn('"op": "range", "withoutLocks": true')).status, 400);
    assert.equal((await txn('"op": "delete"')).json.results, [{ deleted: 1 }]);
    assert.equal((await txn('"op": "delete", "withoutLocks": true, "limit": 1')).json.results, [
      { deleted: 0, more: false },
    ]);
    assert.is((await b.ask(`POST ${url.slice("/v1/".length)}`)).json.held, true);
    assert.equal((await txn('"op": "delete", "withLocks": true')).json.results, [{ deleted: 1 }]);
  },

  async "metadata and history can omit values"(a, b) {
    await a.ask("PUT keys/omitted", { body: "abc" });
    const entry = (await b.ask("GET keys/omitted?metadata&values=false")).json;
    const [change] = (await b.ask("GET history/omitted?values=false")).json.changes;
    assert.equal([entry.size, entry.value, change.kind, change.value], [3, undefined, "put", undefined]);
  },

  async "the pages of a list are of one revision"(a, b) {
    for (const key of ["a", "b", "c"]) await a.ask(`PUT keys/p/${key}`);
    const first = (await a.ask("GET keys?prefix=p/&limit=2")).json;
    await a.ask("DELETE keys/p/c");
    const second = (await b.ask(`GET keys?prefix=p/&limit=2&cursor=${first.cursor}`)).json;
    assert.equal(
      [second.entries.map(({ key }: Json) => key), second.cursor, second.revision],
      [["p/c"], undefined, first.revision],
    );
  },

  async "RFC 9110 §13.1: If-Match and If-None-Match"(a, b) {
    const under = (line: string, name: string, tags: string) =>
      b.outcome(line, { headers: { [`if-${name}`]: tags } });
    for (const tags of ["*", '"0"']) assert.is(await under("PUT keys/c", "match", tags), "412 CONFLICT");
    assert.is(await under("PUT keys/c", "none-match", "*"), "201");
    const etag = (await a.ask("GET keys/c")).headers.etag!;
    assert.is(await under("GET keys/c", "none-match", `"x", W/${etag}`), "304");
    for (const [line, name, tags] of [
      ["PUT keys/c", "none-match", "*"],
      ["PUT keys/c", "none-match", etag],
      ["PUT keys/c", "match", `W/${etag}`],
      ["DELETE keys/c", "match", '"1"'],
      ["GET keys/c", "match", '"1"'],
    ] as const)
      assert.is(await under(line, name, tags), "412 CONFLICT", `${line} ${name} ${tags}`);
    assert.is(await under("PUT keys/c", "match", "latest"), "400 INVALID");
    assert.is(await under("PUT keys/c", "match", `"1", ${etag}`), "200");
    assert.is(await under("DELETE keys/c", "match", "*"), "200");
  },

  async "with an Idempotency-Key a write is applied once, at whichever servers it arrives at the same time"(
    a,
    b,
  ) {
    for (const [line, body] of [
      ["PUT keys/once", "1"],
      ["PUT keys/expiring?ttlMs=600000", "1"],
      ["POST txn", JSON.parse('{"then": [{"op": "add", "key": "once"}]}')],
      ["POST leases", { ttlMs: 600_000 }],
      ["DELETE keys/expiring", undefined],
    ] as const) {
      const sent = { body, headers: { "idempotency-key": `"${line}"` } };
      const [first, ...others] = (await Promise.all([a, b, a].map((at) => at.ask(line, sent)))).map(
        ({ status, json }) => [status, json],
      );
      assert.ok(first![0] < 300, line);
      assert.equal(others, [first, first], line);
    }
    assert.is(
      await b.outcome("PUT keys/once", { body: "other", headers: { "idempotency-key": "PUT keys/once" } }),
      "422 INVALID",
    );
    assert.is(String((await b.ask("GET keys/once")).bytes), "2");
  },

  async "transactions and leases"(a, b) {
    const { id } = (await a.ask("POST leases", { body: { ttlMs: 600_000 } })).json;
    const txn = (text: string) => a.ask("POST txn", { body: JSON.parse(text) });
    const { results } = (
      await txn(`{"if": [{"prefix": "t/", "exists": false}], "then": [{"op": "put", "key": "t/a", "valueHex": "ff", "lease": "${id}"},
        {"op": "putNumbered", "key": "t/q", "value": ""}, {"op": "get", "key": "t/a"}, {"op": "range", "prefix": "t/", "limit": 1}, {"op": "delete", "key": "t/b"}]}`)
    ).json;
    assert.equal(
      [results[0], results[1].key.length, results[2].pair.valueHex, results[3].more, results[4]],
      [{}, 19, "ff", true, { deleted: 0 }],
    );
    const failing =
      '"if": [{"key": "t/a", "exists": true}, {"key": "t/a", "value": "x"}], "then": [{"op": "delete", "prefix": "t/"}]';
    const refused = await txn(`{${failing}}`);
    assert.equal([refused.status, refused.json.failed], [409, [1]]);
    assert.equal((await txn(`{${failing}, "else": [{"op": "get", "key": "t/b"}]}`)).json.results, [
      { pair: null },
    ]);
    await b.ask("PUT keys/t/a?keepTtl");
    assert.is((await b.ask("GET keys/t/a?metadata")).json.lease.id, id);
    assert.ok((await b.ask("GET leases")).json.leases.some((lease: Json) => lease.id === id));
    assert.is((await b.ask(`POST leases/${id}`)).json.ttlMs, 600_000);
    assert.equal((await b.ask(`DELETE leases/${id}`)).json, { deleted: 1 });
    for (const line of [`POST leases/${id}`, `PUT keys/t/a?lease=${id}`])
      assert.is(await a.outcome(line), "410 GONE");
  },

  async "a lock goes to the next waiter with a greater ticket, and a waiter that gives up leaves the queue"(
    a,
    b,
  ) {
    const take = (at: HttpCaller, waitMs: number) =>
      at.ask("POST locks/l/1", { body: { ttlMs: 600_000, waitMs, value: "me" } });
    const queue = async (): Promise<Json[]> => (await a.ask("GET locks/l/1")).json.queue;
    const first = (await take(a, 0)).json;
    for (const waitMs of [0, 50]) assert.is((await take(b, waitMs)).status, 409);
    assert.is((await queue()).length, 1);
    const waiting = take(b, 60_000);
    await eventually("it waits", async () => (await queue()).length === 2 || undefined);
    assert.equal(
      (await b.ask("GET locks")).json.locks.map(({ name }: Json) => name),
      ["l/1"],
    );
    assert.ok((await b.ask(`POST ${first.url.slice(4)}`)).json.held);
    await b.ask(`DELETE ${first.url.slice(4)}`);
    assert.ok((await waiting).json.ticket > first.ticket);
    assert.is(await a.outcome(`POST ${first.url.slice(4)}`), "410 GONE");

    const dataKey = first.place.replace("l/1", "numbered");
    assert.is(await a.outcome(`PUT keys/${dataKey}`), "201");
    assert.is(await a.outcome(`DELETE places/${dataKey}`), "410 GONE");
    assert.is(await a.outcome(`DELETE keys/${dataKey}`), "200");
  },

  async "a copy of a request that times out takes no lock from the copy that got it"(a, b) {
    for (let round = 0; round < 5; round++) {
      const path = `POST locks/copies/${round}`;
      const holder = (await a.ask(path, { body: { ttlMs: 600_000 } })).json;
      const sent = {
        body: { ttlMs: 600_000, waitMs: 80 },
        headers: { "idempotency-key": `copies ${round}` },
      };
      const first = a.ask(path, sent);
      await a.ask(`GET locks/copies/${round}`);
      const copies = [first, b.ask(path, sent)];
      await b.ask(path, { body: { waitMs: 20 * round } });
      await a.ask(`DELETE ${holder.url.slice(4)}`);
      copies.push(b.ask(path, sent));
      for (const { status, json } of await Promise.all(copies))
        if (status === 201) assert.ok((await a.ask(`POST ${json.url.slice(4)}`)).json.held);
        else assert.ok([409, 410].includes(status));
    }
  },

  async "a put that is refused leaves no lease, and its repetition takes none away"(a) {
    const leases = async () =>
      (await a.ask("GET leases")).json.leases.filter(({ ttlMs }: Json) => ttlMs === 777_000);
    const once = { "idempotency-key": "refused" };
    for (const tag of ["*", '"abc"'])
      assert.is(
        await a.outcome("PUT keys/refused?ttlMs=777000", { headers: { "if-match": tag } }),
        "412 CONFLICT",
      );
    assert.equal(await leases(), []);
    assert.is(await a.outcome("PUT keys/refused?ttlMs=777000", { headers: once }), "201");
    assert.is(
      await a.outcome("PUT keys/refused?ttlMs=777000", { body: "other", headers: once }),
      "422 INVALID",
    );
    assert.is(await a.outcome("GET keys/refused"), "200");
  },

  async "too many tags and operations are refused"(a) {
    const headers = { "if-match": Array(17).fill(1).join() };
    assert.is(await a.outcome("PUT keys/a", { headers }), "400 INVALID");
    const { json } = await a.ask("POST txn", { body: { else: Array(1_001).fill({}) } });
    assert.is(json.detail, "else has more than 1000 items");
  },

  async "a stream resumes on another server without a gap, and so does a long poll"(a, b) {
    const keys = ({ changes }: Json) => changes.map(({ kind, key }: Json) => `${kind} ${key}`);
    await a.ask("PUT keys/w/old");
    const first = await a.events("prefix=w/&state");
    assert.equal(keys((await first.next()).data), ["state w/old"]);
    assert.is((await first.next()).event, "ready");
    await a.ask("PUT keys/w/1");
    const { id } = await first.next();
    first.close();
    await a.ask("POST txn", { body: JSON.parse('{"then": [{"op": "delete", "prefix": "w/"}]}') });
    const second = await b.events("prefix=w/&state", { "last-event-id": id! });
    assert.is((await second.next()).event, "ready");
    assert.equal(keys((await second.next()).data), ["delete w/1", "delete w/old"]);
    second.close();
    const missed = (await b.ask(`GET watch?prefix=w/&after=${id}`)).json;
    assert.equal(keys(missed), ["delete w/1", "delete w/old"]);
    assert.equal((await a.ask(`GET watch?prefix=w/&after=${missed.position}&waitMs=1`)).json.changes, []);
    const waiting = a.ask(`GET watch?key=w/2&after=${missed.position}`);
    await b.ask("PUT keys/w/2");
    assert.equal(keys((await waiting).json), ["put w/2"]);
    assert.is(await a.outcome("GET events?after=2a:1"), "409 OTHER_CLUSTER");
  },

  async "what makes no sense is refused, and not ignored"(a) {
    for (const [line, body, outcome] of [
      ["PUT keys/r?ttl=5", "", "400 INVALID"],
      ["PUT keys/r?ttlMs=5000&keepTtl", "", "400 INVALID"],
      ["PUT keys/r%", "", "400 INVALID"],
      ["PUT keys/", "", "400 INVALID"],
      [`PUT keys/${"r".repeat(4_097)}`, "", "400 OUT_OF_LIMITS"],
      ["GET keys/r?revision=99999999", undefined, "400 FUTURE_REVISION"],
      ["GET keys?cursor=x", undefined, "400 INVALID"],
      ["POST keys/r", "", "405 INVALID"],
      ["GET nothing", undefined, "404 INVALID"],
      ["POST txn", "{", "400 INVALID"],
      ["POST txn", '{"iff": [], "then": [{"op": "put", "key": "r", "value": ""}]}', "400 INVALID"],
      ["POST txn", '{"if": [{"key": "r"}], "then": [{"op": "put", "key": "r", "value": ""}]}', "400 INVALID"],
      ["POST txn", '{"then": [{"op": "put", "key": "r", "value": 1}]}', "400 INVALID"],
      ["POST txn", '{"then": [{"op": "delete", "prefix": ""}]}', "400 INVALID"],
      ["POST leases/nonsense", undefined, "400 INVALID"],
    ] as const)
      assert.is(await a.outcome(line, body === undefined ? {} : { body }), outcome, `${line} ${body}`);
    assert.is(await a.outcome("GET keys/r"), "404 NOT_FOUND");
    assert.match(String((await a.ask("GET openapi.yaml")).bytes), /^openapi: 3/);
  },
};

function behaves(
  engine: string,
  lack: string | undefined,
  own: Record<string, HttpBehaviour>,
  begin: () => Promise<{ ports: readonly number[]; kv: KvClient; stop(): Promise<unknown> }>,
): void {
  if (!isSelected(engine)) return;
  const all = Object.entries({
    ...BEHAVIOURS,
    ...HISTORY_BEHAVIOURS,
    ...own,
    ...DOCUMENT_BEHAVIOURS,
    ...EDGE_CASES,
  });
  let running: ReturnType<typeof begin> | undefined;
  for (const [at, [name, behaviour]] of all.entries())
    testThatNeeds(lack, `${engine}: ${name}`, async () => {
      running ??= begin();
      const { ports, kv, stop } = await running;
      await behaviour(
        await new HttpCaller(ports[0]!).ready(),
        await new HttpCaller(ports[1]!).ready(),
        kv,
      ).finally(() => at === all.length - 1 && stop());
    });
}

behaves("sundial", undefined, WITH_STAMPS, async () => {
  const { cluster, ports } = await startHttpCluster(3);
  return { ports, kv: cluster.client(), stop: () => cluster.stop() };
});

behaves("etcd", ETCD_LACK, WITHOUT_STAMPS, async () => {
  const [etcd, ports] = [await RealEtcd.start(), await freePorts(2)];
  const gateways = [];
  for (const port of ports) gateways.push(await etcd.gateway([PATIENT[0]!, `--http=${port}`, "--http-data"]));
  return { ports, kv: gateways[0]!.kv, stop: () => etcd.stop() };
});

test("the OpenAPI file has the operations and parameters of the server, and each was tried", () => {
  const declared = Object.entries<Json>(PATHS).flatMap(([path, { parameters: shared = [], ...operations }]) =>
    Object.entries<Json>(operations).map(([method, { parameters = [] }]) => {
      const names = [...shared, ...parameters].filter((one) => one.in === "query").map(({ name }) => name);
      assert.ok(HttpCaller.seen.has(`${method.toUpperCase()} ${path}`), `${method} ${path}`);
      return `${method.toUpperCase()} ${path} ${names.sort()}`;
    }),
  );
  assert.equal(
    declared.sort(),
    ROUTES.map(({ method, path, parameters }) => `${method} /${path} ${[...parameters].sort()}`).sort(),
  );
});

test.run();
