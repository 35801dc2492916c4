// test-budget-s: 30
// test-limit-ms: 300000
/** Who may use the store over HTTP, its limits and failures, and its manual. */
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, rmSync } from "node:fs";
import { Agent, get } from "node:http";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import { HttpCaller, requestHead, statusesIn } from "../../support/http-api.ts";
import { PATIENT, startHttpCluster, startSecureHttp } from "../../support/http-cluster.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { testWithEtcd } from "../../support/real-etcd.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { Shell } from "../../support/shell.ts";

async function refusals({ port }: HttpCaller): Promise<number> {
  const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  return Number(/^sundial_throttled_total\{reason="refused"\} (\d+)/m.exec(metrics)?.[1]);
}

testThatNeeds(
  lackOf(["curl", "jq"].filter((name) => spawnSync(name, ["--version"]).status !== 0)),
  "the commands of docs/guides/http.md print what it says",
  async () => {
    const { cluster, ports } = await startHttpCluster(3);
    const shell = new Shell(scratchDirectory());
    try {
      const page = readFileSync(join(ROOT, "docs", "guides/http.md"), "utf8");
      const steps = [...page.matchAll(/```sh\n([^`]*)\n```\n\n```text\n([^`]*)\n```/g)];
      assert.ok(steps.length > 20);
      for (const [, command, printed] of steps) {
        const here = command!.replace(/localhost:910(\d)/g, (_all, id) => `localhost:${ports[id - 1]}`);
        const isRight = async () => (await shell.run(here)).trimEnd() === printed || undefined;
        // A busy machine may need more than its two seconds.
        if (here.includes("--max-time")) await eventually(command!, isRight);
        else assert.is((await shell.run(here)).trimEnd(), printed, command);
      }
    } finally {
      await shell.end("KILL");
      await cluster.stop();
    }
  },
);

test("a certificate says who calls: for rights, the audit, idempotency, and for as long as a stream lasts", async () => {
  const audit = join(scratchDirectory(), "audit");
  const { cluster, home, administer, root, ann, nobody } = await startSecureHttp([`--audit=${audit}`]);
  try {
    const once = { headers: { "idempotency-key": "1" } };
    assert.is(await root.outcome("PUT keys/app/a?ttlMs=600000", once), "201");
    for (const line of [
      "PUT keys/app/a",
      "GET keys",
      "GET history/b",
      "GET log?prefix=b",
      "GET events",
      "POST locks/app/l",
      "GET leases",
    ])
      assert.is(await ann.outcome(line), "403 DENIED", line);
    assert.is(await nobody.outcome("GET keys/app/a"), "403 DENIED");
    const { revision } = (await root.ask("PUT keys/app/read-only")).json;
    assert.is(await ann.outcome(`POST undo?revision=${revision}`), "403 DENIED");
    assert.is((await ann.ask("GET log?user=root")).json.entries[0].author, "root");
    assert.equal(Object.keys((await ann.ask("GET keys/app/a?metadata")).json.lease), ["ttlMs", "leftMs"]);
    assert.is(
      await root.outcome("PUT keys/app/a", { headers: { origin: "https://elsewhere.example" } }),
      "403 DENIED",
    );
    await administer("access", "grant", "user:ann", "write", "app/");
    assert.is(await ann.outcome("PUT keys/app/b", once), "201");
    assert.equal(statusesIn(await ann.raw(requestHead("PUT keys/app/half-closed"))), [201]);
    const grant = { body: { ttlMs: 600_000 }, headers: { "idempotency-key": "2" } };
    assert.is(await ann.outcome("POST leases", grant), "201");
    await eventually(
      "the audit has it",
      () => /"user":"ann".*"app\/b"/.exec(readFileSync(audit, "utf8")) ?? undefined,
    );
    const stream = await ann.events("prefix=app/");
    await stream.next();
    await administer("cert", "revoke", join(home, "ann"));
    await root.ask("PUT keys/app/secret");
    const { event, data } = await stream.next();
    assert.equal([event, data.code], ["problem", "DENIED"]);
    assert.is(await ann.outcome("GET keys/app/a"), "403 DENIED");
  } finally {
    await cluster.stop();
  }
});

test("foreign pages, large bodies and too many waiters are refused, and a stopping server says so", async () => {
  const { cluster, ports } = await startHttpCluster(1, [
    ...PATIENT,
    "--max-connections=64",
    "--http-names=kv.example",
  ]);
  const http = new HttpCaller(ports[0]!);
  const raw = async (request: string) => {
    const socket = connect(http.port, "127.0.0.1").setEncoding("utf8");
    socket.write(request);
    return String((await once(socket, "data").finally(() => socket.destroy()))[0]);
  };
  try {
    for (const headers of [
      { host: "rebound.example" },
      { origin: "http://localhost:1" },
      { origin: "null" },
      { "sec-fetch-site": "same-site" },
    ])
      assert.is(await http.outcome("PUT keys/a", { headers }), "403 DENIED", JSON.stringify(headers));
    assert.is(
      await http.outcome("PUT keys/a.html", {
        body: "<script>",
        headers: { host: "KV.example:80", "content-type": "text/html" },
      }),
      "201",
    );
    const { headers } = await http.ask("GET keys/a.html");
    assert.equal(
      [headers["content-type"], headers["x-content-type-options"], headers["content-disposition"]],
      ["application/octet-stream", "nosniff", "attachment"],
    );
    const put = "PUT /v1/keys/b HTTP/1.1\r\nhost: localhost\r\n";
    assert.match(await raw(`${put}content-length: 1048577\r\n\r\n`), /^HTTP\/1.1 413/);
    assert.match(
      await raw(`${put}transfer-encoding: chunked\r\n\r\n100001\r\n${"x".repeat(0x10_0001)}`),
      /^HTTP\/1.1 413/,
    );
    await text(connect(http.port, "127.0.0.1").end(`${put}content-length: 10\r\n\r\nhalf`));
    assert.is(await http.outcome("GET keys/b"), "404 NOT_FOUND");

    const streams = await Promise.all(Array.from({ length: 56 }, () => http.events("key=w")));
    const refused = await http.ask("GET watch");
    assert.equal([refused.status, refused.json.code, refused.headers["retry-after"]], [503, "BUSY", "1"]);
    assert.is(await refusals(http), 1);
    const silent = Array.from({ length: 100 }, () => connect(http.port, "127.0.0.1").on("error", () => {}));
    await Promise.all(silent.map((socket) => once(socket, "connect")));
    await http.ask("PUT keys/w");
    for (const stream of streams)
      assert.equal([(await stream.next()).event, (await stream.next()).event], ["ready", "changes"]);
    streams.pop()!.close();
    await eventually(
      "its place is free",
      async () => (await http.outcome("GET watch?waitMs=0")) === "200" || undefined,
    );
    await cluster.servers[0]!.kill("SIGTERM");
    assert.is((await streams[0]!.next()).data.detail, "the server is stopping");
  } finally {
    await cluster.stop();
  }
});

test("unread answers to transactions and pipelined requests are bounded, and a body may come byte by byte", async () => {
  const { cluster, ports } = await startHttpCluster(1);
  const http = new HttpCaller(ports[0]!);
  const sockets: Socket[] = [];
  const send = (request: string) => {
    sockets.push(connect(http.port, "127.0.0.1").on("error", () => {}));
    sockets.at(-1)!.write(request);
    return sockets.at(-1)!;
  };
  const head = (line: string, more = "") => `${line} HTTP/1.1\r\nhost: localhost\r\n${more}\r\n`;
  const statusOf = async (socket: Socket) =>
    (await once(socket, "readable")) && String(socket.read(12)).slice(9);
  try {
    const bytewise = `${head("PUT /v1/keys/a", "transfer-encoding: chunked\r\n")}${"1\r\nx\r\n".repeat(999)}0\r\n\r\n`;
    assert.is(await statusOf(send(bytewise)), "201");
    assert.is(String((await http.ask("GET keys/a")).bytes), "x".repeat(999));

    const behindStream = send(head("GET /v1/events") + head("GET /v1/keys/a")).resume();
    await eventually("it is closed", () => behindStream.destroyed || undefined);

    // As JSON it has 6 MiB.
    await http.ask("PUT keys/big", { body: Buffer.alloc(1 << 20, 1) });
    const get = '{"op": "get", "key": "big"}';
    for (const [operations, status] of [
      [`${get}, {"op": "add", "key": "n"}`, "504"],
      [get, "503"],
    ]) {
      const txn = `{"then": [${operations}]}`;
      const unread = head("POST /v1/txn", `content-length: ${txn.length}\r\n`) + txn;
      await eventually(
        "there is no room",
        async () => (await statusOf(send(unread.repeat(4)))) === status || undefined,
      );
    }
    assert.ok((await refusals(http)) >= 2);
    assert.is(await http.outcome("PUT keys/a"), "200");
  } finally {
    for (const socket of sockets) socket.destroy();
    await cluster.stop();
  }
});

test("lock waiters do not block their address, and listings beyond the limit wait their turn", async () => {
  const { cluster, ports } = await startHttpCluster(1, PATIENT);
  const http = new HttpCaller(ports[0]!);
  try {
    const { place } = (await http.ask("POST locks/jobs", { body: { ttlMs: 600_000 } })).json;
    // More than one RPC connection can have in flight.
    for (let waiters = 100; waiters <= 1_100; waiters += 100) {
      for (let count = 0; count < 100; count++)
        http.open("POST locks/jobs", { body: { ttlMs: 600_000, waitMs: 60_000 } }).catch(() => {});
      await eventually(
        "the waiters are queued",
        async () => (await http.ask("GET keys?limit=1")).json.revision > waiters || undefined,
      );
    }
    assert.is(await http.outcome("PUT keys/a"), "201");
    assert.is(await http.outcome(`POST places/${place}`), "200");
    const listings = Array.from({ length: 80 }, () => http.outcome("GET keys?limit=1"));
    assert.equal([...new Set(await Promise.all(listings))], ["200"]);
  } finally {
    await cluster.stop();
  }
});

test("without a majority a write that may be applied is UNCERTAIN, its retry settles it, and streams end", async () => {
  const { cluster, ports } = await startHttpCluster(3, [
    "--request-timeout-ms=1000",
    "--election-timeout-ms=3000",
  ]);
  try {
    // The first transaction raises the feature level, and would wait for that.
    await cluster.client().add("other");
    const leader = await cluster.leader();
    const http = new HttpCaller(ports[leader.id - 1]!);
    const others = cluster.servers.filter((server) => server !== leader);
    const stream = await eventually("it watches", () => http.events("key=none"));
    await stream.next();
    const queueLength = async (): Promise<number> => (await http.ask("GET locks/jobs")).json.queue?.length;
    await cluster.client().lock("jobs", { ttlMs: 600_000 });
    const waiter = http.ask("POST locks/jobs", { body: { ttlMs: 6_000, waitMs: 60_000 } });
    await eventually("the waiter is queued", async () => (await queueLength()) === 2 || undefined);
    for (const server of others) server.signal("SIGSTOP");
    const sent = {
      body: JSON.parse('{"then": [{"op": "add", "key": "n"}]}'),
      headers: { "idempotency-key": "1" },
    };
    const outcome = await http.outcome("POST txn", sent);
    assert.match(await http.outcome("GET keys/n"), /^503 /);
    assert.is((await stream.next()).data.code, "UNAVAILABLE");
    const { code, leftover } = (await waiter).json;
    assert.match(`${code} ${leftover}`, "UNCERTAIN /v1/places/jobs");
    for (const server of others) server.signal("SIGCONT");
    const other = new HttpCaller(ports[others[0]!.id - 1]!);
    // On a busy machine the leader may have stepped down before it was asked.
    if (outcome === "503 UNAVAILABLE") assert.is(await cluster.client().get("n"), undefined);
    else assert.is(outcome, "504 UNCERTAIN");
    assert.equal(
      await eventually("it is settled", async () => (await other.ask("POST txn", sent)).json.results),
      [{ number: 1 }],
    );
  } finally {
    await cluster.stop();
  }
});

const etcdFlags: string[] = [];

testWithEtcd(
  "a connection that stays open is served after etcd has been replaced",
  { flags: etcdFlags },
  async (etcd) => {
    const port = (await freePorts(1))[0]!;
    await etcd.gateway([`--http=${port}`, "--http-data"]);
    const http = await new HttpCaller(port).ready();
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    const read = async (): Promise<number> =>
      (await once(get(`http://127.0.0.1:${port}/v1/keys/a`, { agent }), "response"))[0].resume().statusCode;
    await http.ask("PUT keys/a");
    assert.is(await read(), 200);
    await etcd.kill(0);
    rmSync(join(etcd["directory"], "m0"), { recursive: true });
    etcdFlags.push("--initial-cluster-token=replaced");
    etcd.startMember(0);
    await eventually("the new etcd is read", async () => (await read()) === 404 || undefined);
    assert.is(await http.outcome("PUT keys/a"), "201");
    agent.destroy();
  },
);

test.run();
