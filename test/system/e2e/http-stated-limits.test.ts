/** The sizes of HTTP requests in docs/reference/limits.md: each is accepted, and the next is refused. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { HttpCaller, requestHead, statusesIn } from "../../support/http-api.ts";
import { type HttpCluster, startHttpCluster } from "../../support/http-cluster.ts";

let site: HttpCluster;

async function statusesOf(requests: string): Promise<number[]> {
  return statusesIn(await new HttpCaller(site.ports[0]!).raw(requests));
}

test.before(async () => {
  site = await startHttpCluster(1);
});

test.after(async () => {
  await site.cluster.stop();
});

test("headers have 32 KiB", async () => {
  const withCookie = (bytes: number): string => requestHead("GET keys", `cookie: ${"x".repeat(bytes)}`);
  assert.equal(await statusesOf(withCookie((32 << 10) - withCookie(0).length)), [200]);
  assert.equal(await statusesOf(withCookie(32 << 10)), [431]);
});

test("a body has 1 MiB for a value, and 5 MiB for JSON", async () => {
  const json = '{"then": [{"op": "put", "key": "json", "value": "v"}]}';
  for (const [line, bytes, status] of [
    ["PUT keys/value", 1 << 20, 201],
    ["POST txn", 5 << 20, 200],
  ] as const) {
    assert.equal(await statusesOf(requestHead(line, `content-length: ${bytes}`) + json.padEnd(bytes)), [
      status,
    ]);
    assert.equal(
      await statusesOf(requestHead(line, `content-length: ${bytes + 1}`, "expect: 100-continue")),
      [413],
    );
  }
});

test("64 requests can be pipelined", async () => {
  const request = requestHead("GET keys/missing");
  assert.equal(await statusesOf(request.repeat(64)), Array(64).fill(404));
  assert.ok((await statusesOf(request.repeat(65))).length < 65, "the connection is closed");
});

test.run();
