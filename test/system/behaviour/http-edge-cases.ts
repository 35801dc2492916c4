/** Retries, pipelining and unusual requests over HTTP. `http.test.ts` runs these on both engines. */
import * as assert from "uvu/assert";
import type { KvClient } from "../../../src/kv/client/kv-client.ts";
import { eventually } from "../../support/eventually.ts";
import { type HttpCaller, type Json, requestHead, type Sent, statusesIn } from "../../support/http-api.ts";

/** `a` and `b` call different servers of one cluster. */
export type HttpBehaviour = (a: HttpCaller, b: HttpCaller, kv: KvClient) => Promise<void>;

const keyed = (key: string, body: NonNullable<Sent["body"]> = ""): Sent => ({
  body,
  headers: { "idempotency-key": key },
});
// biome-ignore lint/suspicious/noThenProperty: the API names this field
const transaction = (...operations: object[]): Sent => ({ body: { then: operations } });

async function compact(kv: KvClient): Promise<void> {
  await kv.compact((await kv.put("compacted", "")).revision);
}

export const EDGE_CASES: Record<string, HttpBehaviour> = {
  async "a repeated request gets its first response after later writes and a compaction"(a, b, kv) {
    const place = (await a.ask("POST locks/again", { body: { ttlMs: 600_000 } })).json.url.slice(4);
    const requests = [
      ["PUT keys/again-key", "1"],
      ["PUT keys/again-key", "2"],
      ["DELETE keys/again-key"],
      ["DELETE keys/again-key"],
      ["POST locks/again", { waitMs: 20 }],
      [`DELETE ${place}`],
      [`DELETE ${place}`],
    ] as const;
    const sendAll = async (server: HttpCaller): Promise<Json[]> => {
      const responses = [];
      for (const [at, [line, body]] of requests.entries()) {
        const { status, json } = await server.ask(line, keyed(`again ${at}`, body));
        responses.push({ status, json });
      }
      return responses;
    };
    const first = await sendAll(a);
    assert.equal(
      first.map(({ status }) => status),
      [201, 200, 200, 404, 409, 200, 410],
    );
    await compact(kv);
    assert.equal(await sendAll(b), first);
    assert.equal(await sendAll(a), first);
  },

  async "a repeated grant or revocation gets its first response, but an ended lease stays ended"(a, b) {
    const grant = keyed("grant", { ttlMs: 600_000 });
    const { json: lease } = await a.ask("POST leases", grant);
    assert.equal((await b.ask("POST leases", grant)).json, lease);
    assert.is(await b.outcome("POST leases", keyed("grant", { ttlMs: 500_000 })), "422 INVALID");
    assert.is(await b.outcome(`DELETE leases/${lease.id}`, keyed("grant")), "422 INVALID");
    for (const key of "abcde") await a.ask(`PUT keys/granted/${key}?lease=${lease.id}`);
    for (const server of [a, b]) {
      assert.equal((await server.ask(`DELETE leases/${lease.id}`, keyed("revoke"))).json, { deleted: 5 });
      assert.is(await server.outcome("POST leases", grant), "410 GONE");
      assert.is(await server.outcome(`POST leases/${lease.id}`), "410 GONE");
      assert.is(await server.outcome("GET keys/granted/a"), "404 NOT_FOUND");
    }
  },

  async "a put that reuses an Idempotency-Key does not renew the first key"(a, b, kv) {
    const put = (server: HttpCaller, key: string) =>
      server.outcome(`PUT keys/${key}?ttlMs=777000`, keyed("reused"));
    const leftMs = async () => (await kv.entry("reused"))!.lease!.leftMs;
    assert.is(await put(a, "reused"), "201");
    await eventually("the lease has aged", async () => (await leftMs()) < 775_900 || undefined);
    assert.is(await put(b, "reused-other"), "422 INVALID");
    assert.ok((await leftMs()) < 775_900);
    await kv.delete("reused");
    assert.is(await put(b, "reused"), "201");
    assert.is(await kv.entry("reused"), undefined);
  },

  async "keepTtl creates no key"(a) {
    assert.is(await a.outcome("PUT keys/unkept?keepTtl"), "409 CONFLICT");
    assert.is(
      await a.outcome("PUT keys/unkept?keepTtl", { headers: { "if-none-match": "*" } }),
      "412 CONFLICT",
    );
    const put = '{"op": "put", "key": "unkept", "value": "", "keepTtl": true}';
    const txn = (exists: boolean) =>
      a.ask("POST txn", { body: `{"if": [{"key": "unkept-flag", "exists": ${exists}}], "then": [${put}]}` });
    const missing = await txn(false);
    assert.equal([missing.status, missing.json.failed], [409, undefined]);
    assert.equal((await txn(true)).json.failed, [0]);
    assert.is(await a.outcome("GET keys/unkept"), "404 NOT_FOUND");
  },

  async "a rejected put with an Idempotency-Key leaves no lease"(a, b) {
    const headers = { "idempotency-key": "rejected", "if-match": "*" };
    for (const server of [a, b])
      assert.is(await server.outcome("PUT keys/rejected?ttlMs=888000", { headers }), "412 CONFLICT");
    assert.not((await a.ask("GET leases")).json.leases.some(({ ttlMs }: Json) => ttlMs === 888_000));
  },

  async "a waiter that closes its connection leaves the queue, or its entry is named"(a) {
    await a.ask("POST locks/left", { body: { ttlMs: 600_000 } });
    const body = '{"ttlMs": 600000, "waitMs": 60000}';
    const wait = (...headers: string[]) =>
      a.raw(requestHead("POST locks/left", `content-length: ${body.length}`, ...headers) + body);
    assert.equal(statusesIn(await wait()), [503]);
    const interrupted = await wait("idempotency-key: left");
    assert.equal(statusesIn(interrupted), [504]);
    assert.is(await a.outcome(`DELETE ${/"leftover":"\/v1\/(.*?)"/.exec(interrupted)![1]}`), "200");
    assert.is((await a.ask("GET locks/left")).json.queue.length, 1);
  },

  async "a lock with a longer name is not part of a lock's queue"(a, b) {
    const body = { ttlMs: 600_000 };
    const { url, ticket } = (await a.ask("POST locks/hour", keyed("hour", body))).json;
    const tickets = async () => (await a.ask("GET locks/hour")).json.queue.map((entry: Json) => entry.ticket);
    const nested = [];
    for (const name of ["hour/00", "hour/001"])
      nested.push((await a.ask(`POST locks/${name}`, { body })).json.url);
    assert.is((await b.ask(`POST ${url.slice(4)}`)).json.held, true);
    assert.is(await b.outcome("POST locks/hour", keyed("hour", body)), "201");
    assert.equal(await tickets(), [ticket]);
    await a.ask(`DELETE ${url.slice(4)}`);
    assert.equal(await tickets(), []);
    for (const other of nested) await a.ask(`DELETE ${other.slice(4)}`);
  },

  async "a held lock suggests a retry only if the same request can succeed"(a) {
    const body = { ttlMs: 600_000 };
    await a.ask("POST locks/retry", { body });
    assert.is((await a.ask("POST locks/retry", { body })).headers["retry-after"], "1");
    const { status, headers } = await a.ask("POST locks/retry", keyed("retry", body));
    assert.equal([status, headers["retry-after"]], [409, undefined]);
  },

  async "validMs excludes the time that a renewal took"(a) {
    const { url } = (await a.ask("POST locks/valid", { body: { ttlMs: 600_000 } })).json;
    assert.ok((await a.ask(`POST ${url.slice(4)}`)).json.validMs < 600_000);
  },

  async "RFC 9112 §9.3.2: pipelined requests take effect in order, also after a half-close"(a) {
    const put = `${requestHead("PUT keys/piped", "content-length: 1")}x`;
    const get = requestHead("GET keys/piped");
    const responses = await a.raw(get + put + get + get + requestHead("DELETE keys/piped") + get + put);
    assert.equal(statusesIn(responses), [404, 201, 200, 200, 200, 404, 201]);
  },

  async "a read returns a revision from which a watch can start after a compaction"(a, b, kv) {
    const { revision: written } = await kv.put("calm", "1");
    assert.is(
      (await a.ask(`GET keys/calm?revision=${written}`)).headers["sundial-revision"],
      String(written),
    );
    await compact(kv);
    await compact(kv);
    for (const path of ["calm", "calm?metadata", "absent", "absent?metadata"]) {
      const from = Number((await a.ask(`GET keys/${path}`)).headers["sundial-revision"]) + 1;
      await kv.put("calm/next", path);
      assert.is((await b.ask(`GET watch?prefix=calm&from=${from}`)).json.changes[0].value, path);
    }
  },

  async "a condition in a header is evaluated or rejected, but never ignored"(a) {
    const etag = (await a.ask("PUT keys/tagged")).headers.etag!;
    const headers = { "if-match": '"99999999"' };
    assert.is((await a.ask("GET keys/tagged?metadata")).headers.etag, etag);
    assert.is(await a.outcome("GET keys/tagged?metadata", { headers }), "412 CONFLICT");
    const deletion = transaction({ op: "delete", key: "tagged" });
    assert.is(await a.outcome("POST txn", { ...deletion, headers }), "400 INVALID");
    assert.is(await a.outcome("POST locks/tagged", { headers: { "if-none-match": "*" } }), "400 INVALID");
    assert.is(await a.outcome("GET keys/tagged?metadata", { headers: { "if-none-match": etag } }), "304");
  },

  async "a prefix can be deleted in batches"(a) {
    await a.ask(
      "POST txn",
      transaction(...[..."abc"].map((key) => ({ op: "put", key: `batch/${key}`, value: "" }))),
    );
    const remove = (limit: number) =>
      a.ask("POST txn", transaction({ op: "delete", prefix: "batch/", limit }));
    for (const limit of [0, -1, 1_001]) assert.is((await remove(limit)).status, 400);
    assert.equal((await remove(2)).json.results, [{ deleted: 2, more: true }]);
    assert.equal((await remove(2)).json.results, [{ deleted: 1, more: false }]);
  },

  async "null counts as absent, 100 Continue is sent only for an acceptable body, and rejections explain"(a) {
    const body = '{"if": null, "then": [{"op": "add", "key": "nulls", "value": null}], "else": null}';
    const expecting = (bytes: number) =>
      requestHead("POST txn", "expect: 100-continue", `content-length: ${bytes}`);
    assert.equal(statusesIn(await a.raw(expecting(body.length) + body)), [100, 200]);
    for (const [request, status] of [
      [expecting(9_000_000), 413],
      [requestHead("GET keys?prefix=é"), 400],
      [requestHead("GET keys", `cookie: ${"x".repeat(33_000)}`), 431],
      [requestHead("GET keys", "expect: more"), 417],
      ["GET /v1/keys HTTP/1.1\r\n\r\n", 400],
    ] as const) {
      const response = await a.raw(request);
      assert.equal(statusesIn(response), [status]);
      assert.match(response, '"detail":');
    }
  },
};
