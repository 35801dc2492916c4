// test-mostly-waits
// test-budget-s: 15

/** The gateway believes only what etcd says. */
import { once } from "node:events";
import { connect, createServer, type IncomingHttpHeaders, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EtcdMembers } from "../../../src/kv/etcd/members.ts";
import { revisionsFrom } from "../../../src/kv/etcd/revisions.ts";
import { KV_LEADER_UNTOLD, KvStatus } from "../../../src/kv/gen/kv.ts";
import { eventually } from "../../support/eventually.ts";
import { testWithEtcd } from "../../support/real-etcd.ts";
import { inProcess, startProxy } from "./support.ts";

testWithEtcd(
  "a proxy counts as a reachable member, and cannot merge the gateway's watches",
  {},
  async (real) => {
    const { url, proxy } = await startProxy(real);
    await inProcess([url], async (parts) => {
      const { etcd, reader } = parts;
      await reader().read();
      const members = new EtcdMembers(etcd);
      await eventually("the proxy is reachable and has a leader", async () => {
        const cluster = await members.look();
        return (cluster.members[0]?.seat.reachable && cluster.leader === KV_LEADER_UNTOLD) || undefined;
      });
      // The proxy merges only watches of equal ranges.
      const { watches } = etcd.endpoints[0]!;
      const stream = watches.stream.bind(watches);
      const sent = new Set<string>();
      watches.stream = (method, requests, ...rest) => {
        sent.add(JSON.stringify(requests));
        return stream(method, requests, ...rest);
      };
      const end = new AbortController();
      const query = { after: 1, withPrevious: false, signal: end.signal };
      for (let count = 0; count < 2; count++)
        await revisionsFrom(watches, { token: "", needsLeader: false }, parts, query).next();
      end.abort();
      assert.is(sent.size, 2);
    }).finally(() => proxy.process.kill("SIGKILL"));
  },
);

testWithEtcd("a watch passes the revisions that a proxy's namespace hides", {}, async (etcd) => {
  const { url, proxy } = await startProxy(etcd, "--namespace=inside/");
  const { kv, stub } = await etcd.gateway([`--etcd=${url}`]);
  let from = (await kv.put("ready", "")).revision + 1;
  const spans = [{ start: Buffer.from("a"), end: Buffer.from("b") }];
  for (const source of ["history", "feed"]) {
    await etcd.ctl("put", "outside", source);
    from = await eventually(`the ${source} passes the hidden revision`, async () => {
      const { result } = await stub.watch({
        spans,
        from,
        cluster: 0,
        flags: 0,
        waitMs: 0,
        gatherMs: 0,
      });
      return "ok" in result && result.ok.next > from ? result.ok.next : undefined;
    });
  }
  proxy.process.kill("SIGKILL");
});

testWithEtcd("a watch with an expired token asks for a new login", {}, async (real) => {
  await real.ctl("user", "add", "root:secret");
  await real.ctl("auth", "enable");
  await inProcess(real.urls, async (parts) => {
    const query = { after: 1, withPrevious: false, signal: new AbortController().signal };
    const envelope = { token: "expired.1", needsLeader: false };
    await eventually("the watch fails with TOKEN_OLD", () =>
      revisionsFrom(parts.etcd.endpoints[0]!.watches, envelope, parts, query)
        .next()
        .then(
          () => undefined,
          ({ code }) => code === "TOKEN_OLD" || undefined,
        ),
    );
  });
});

testWithEtcd(
  "through etcd's proxy, which answers in any order, each lease gets its own time",
  {},
  async (etcd) => {
    const { url, proxy } = await startProxy(etcd);
    const { stub, kv } = await etcd.gateway([`--etcd=${url}`]);
    await kv.put("ready", "");
    const [ended, living] = ["ended---", "living--"].map((name) => Buffer.from(name)) as [Buffer, Buffer];
    await stub.leaseGrant({ lease: living, ttlMs: 600_000, endsWithKeys: false });
    for (let round = 0; round < 10; round++) {
      const { result } = await stub.leaseRenew({ leases: [ended, living, living] });
      assert.equal(result, { status: KvStatus.KV_OK, ok: { ttlMs: [0, 600_000, 600_000] } });
    }
    proxy.process.kill("SIGKILL");
  },
);

testWithEtcd("an entry has the true time of a lease that lasts a year", {}, async (etcd) => {
  const { kv, stub } = await etcd.gateway();
  const yearMs = 365 * 86_400_000;
  const [, id] = /lease (\w+)/.exec(await etcd.ctl("lease", "grant", String(yearMs / 1_000)))!;
  await etcd.ctl("put", "k", "v", `--lease=${id}`);
  const { ttlMs, leftMs } = (await kv.entry("k"))!.lease!;
  assert.is(ttlMs, yearMs);
  assert.ok(leftMs > 0.99 * yearMs);
  const { result } = await stub.leases({ from: Buffer.alloc(8), consistency: 0 });
  assert.is("ok" in result && result.ok.leases[0]!.ttlMs, 0xffff_ffff);
});

testWithEtcd("the alarm CORRUPT is named by the log, by status and by writes", {}, async (etcd) => {
  const gateway = await etcd.gateway();
  const [, memberID] = /"MemberID" : (\d+)/.exec(await etcd.ctl("endpoint", "status", "--write-out=fields"))!;
  const body = JSON.stringify({ action: "ACTIVATE", memberID, alarm: "CORRUPT" });
  assert.ok((await fetch(`${etcd.urls[0]}/v3/maintenance/alarm`, { method: "POST", body })).ok);
  await gateway.says(/alarm CORRUPT/);
  const { code, stderr } = await gateway.kvClient("status", "--check");
  assert.is(code, 1);
  assert.match(stderr, "CORRUPT");
  const put = {
    session: Buffer.alloc(8),
    sequence: 0,
    key: Buffer.from("k"),
    value: Buffer.from(""),
    condition: { when: 0 },
  } as const;
  assert.is((await gateway.stub.put(put)).result.status, KvStatus.KV_UNAVAILABLE);
});

testWithEtcd(
  "where etcd tells its status to root alone, as 3.6.0 to 3.6.11 do, it is still healthy",
  {},
  async (etcd) => {
    const upstream = connect(etcd.urls[0]!).on("error", () => {});
    const relay = createServer().on("stream", (stream: ServerHttp2Stream, headers) => {
      stream.on("error", () => {});
      const denial = {
        "content-type": "application/grpc",
        "grpc-status": 7,
        "grpc-message": "etcdserver: permission denied",
      };
      if (headers[":path"]!.endsWith("/Status")) return stream.resume().respond(denial, { endStream: true });
      let trailers: IncomingHttpHeaders = {};
      const call = upstream.request(headers).on("error", () => stream.destroy());
      call
        .on("trailers", (all) => (trailers = all))
        .on("response", (answer) => {
          if (stream.destroyed) return;
          stream.respond(answer, { waitForTrailers: true });
          call.pipe(stream.on("wantTrailers", () => stream.sendTrailers(trailers)));
        });
      stream.pipe(call);
    });
    await once(relay.listen(0, "127.0.0.1"), "listening");
    try {
      const gateway = await etcd.gateway([
        `--etcd=http://127.0.0.1:${(relay.address() as AddressInfo).port}`,
      ]);
      await gateway.says(/serving from etcd, with 1 member/);
      await eventually(
        "it is healthy",
        async () =>
          /^Healthy: a member of etcd leads/.exec((await gateway.kvClient("status", "--check")).stdout) ??
          undefined,
      );
      const { stdout, stderr } = await gateway.kvClient("put", "key", "value");
      assert.equal([stdout, stderr], ["OK (replicated to 1 node)\n", ""]);
    } finally {
      relay.close();
      upstream.destroy();
    }
  },
);

test.run();
