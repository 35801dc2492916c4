// test-budget-s: 35
// test-limit-ms: 300000
/** "From plain text to TLS without downtime" in docs/operations/security.md, for everything on the HTTP port. */
import { readFileSync } from "node:fs";
import { request as plainRequest } from "node:http";
import { type RequestOptions, request as secureRequest } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { httpSettings } from "../../../src/cli/kv-server/http-option.ts";
import type { ServerFlags } from "../../../src/cli/kv-server/server-options.ts";
import { eventually } from "../../support/eventually.ts";
import { HttpCaller } from "../../support/http-api.ts";
import { PATIENT, startHttpCluster } from "../../support/http-cluster.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { certsOf } from "../released/certified.ts";

const MIGRATING = ["--insecure", "--http-allow-plain"];

async function credentials(): Promise<RequestOptions> {
  const directory = await certsOf("admin");
  const file = (name: string): Buffer => readFileSync(join(directory, name));
  return { ca: file("ca.crt"), cert: file("client.crt"), key: file("client.key") };
}

/** Returns the status and the body of a GET request. */
function get(port: number, path: string, tls?: RequestOptions): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { host: "127.0.0.1", port, path, agent: false, ...tls };
    (tls ? secureRequest : plainRequest)(options, (response) =>
      resolve(text(response).then((body) => `${response.statusCode} ${body}`)),
    )
      .on("error", reject)
      .end();
  });
}

/** A writer, the probes and a scrape. They call every server in `ports` in turn, and retry no failure. */
class Traffic {
  readonly ports: Set<number>;
  readonly failures: string[] = [];
  tls: RequestOptions | undefined;
  writes = 0;
  private rounds = 0;
  private isStopped = false;
  private readonly running: Promise<void>;

  constructor(ports: readonly number[]) {
    this.ports = new Set(ports);
    this.running = this.run();
  }

  /** Waits for a whole round that starts after this call. */
  async nextRound(): Promise<void> {
    const wanted = this.rounds + 2;
    await eventually("a round of requests ends", () => this.rounds >= wanted || undefined);
  }

  stop(): Promise<void> {
    this.isStopped = true;
    return this.running;
  }

  private async run(): Promise<void> {
    for (; !this.isStopped; this.rounds++) {
      for (const port of [...this.ports])
        await this.visit(port).catch((error) => this.failures.push(`${port}: ${error}`));
      await pause(500);
    }
  }

  private async visit(port: number): Promise<void> {
    const { tls } = this;
    const headers = { "idempotency-key": String(++this.writes) };
    assert.match(await new HttpCaller(port, tls).outcome("PUT keys/k", { headers }), /^20[01]$/);
    const withoutCertificate = tls && { ca: tls.ca };
    assert.match(await get(port, "/livez", withoutCertificate), /^200 ok/);
    // Readiness has a fixed time limit, which a busy test machine can exceed. Any other answer counts.
    const readiness = await eventually("the probe is answered in time", async () => {
      const answer = await get(port, "/readyz", withoutCertificate).catch(String);
      return answer.includes("did not complete within") ? undefined : answer;
    });
    assert.match(readiness, /^200 ok/);
    assert.match(await get(port, "/metrics", tls), /^200 .*sundial_/s);
  }
}

test("HTTP clients, probes and a scrape never fail while three servers move to TLS", async () => {
  const tls = await credentials();
  const certs = `--certs=${await certsOf("localhost")}`;
  const { cluster, ports } = await startHttpCluster(3);
  const traffic = new Traffic(ports);
  const ownFlags = cluster.servers.map(({ flags }) => flags);
  // Like a load balancer, the traffic avoids only the server that restarts, until that server is ready.
  const restartAll = async (flags: readonly string[]): Promise<void> => {
    for (const [at, server] of cluster.servers.entries()) {
      const port = ports[at]!;
      traffic.ports.delete(port);
      await traffic.nextRound();
      await server.kill("SIGTERM");
      server.flags = [...ownFlags[at]!, ...flags];
      server.start();
      await eventually(
        "the server is ready",
        async () => (await get(port, "/readyz", traffic.tls)).startsWith("200") || undefined,
      );
      traffic.ports.add(port);
      await traffic.nextRound();
    }
  };
  try {
    await restartAll([certs, ...MIGRATING]);
    traffic.tls = tls;
    await restartAll([certs]);
    await traffic.stop();
    assert.equal(traffic.failures, []);
    const { json } = await new HttpCaller(ports[0]!, tls).ask("GET keys/k?metadata");
    assert.is(json.keyVersion, traffic.writes);
    for (const port of ports) assert.is(await get(port, "/livez").catch(() => "closed"), "closed");
  } catch (error) {
    throw cluster.explained(error);
  } finally {
    await cluster.stop();
    await traffic.stop();
  }
});

test("a plain HTTP caller gets no more than a plain RPC caller, and HTTPS still needs a certificate", async () => {
  const tls = await credentials();
  const { cluster, ports } = await startHttpCluster(1, [
    ...PATIENT,
    `--certs=${await certsOf("localhost")}`,
    ...MIGRATING,
  ]);
  const port = ports[0]!;
  const plain = new HttpCaller(port);
  const secure = new HttpCaller(port, tls);
  try {
    const body = Buffer.alloc(1 << 20, "value");
    assert.is(await plain.outcome("PUT keys/k", { body }), "201");
    assert.ok((await secure.ask("GET keys/k")).bytes.equals(body));
    assert.match(await plain.raw("GET /v1/whoami HTTP/1.1\r\nHost: localhost\r\n\r\n"), '"names":[]');
    assert.is(await plain.raw(""), "");
    assert.is(await new HttpCaller(port, { ca: tls.ca }).outcome("GET keys/k"), "403 DENIED");
    // Only plain HTTP is open to DNS rebinding.
    const rebound = "GET /v1/whoami HTTP/1.1\r\nHost: rebound.test\r\n\r\n";
    assert.match(await plain.raw(rebound), /^HTTP\/1.1 403/);
    assert.match(await secure.raw(rebound), /^HTTP\/1.1 200/);

    await runKvClient(cluster, [
      `--certs=${await certsOf("admin")}`,
      "access",
      "grant",
      "user:admin",
      "admin",
    ]);
    assert.is(await secure.outcome("GET keys/k"), "200");
    for (const line of ["GET keys/k", "PUT keys/k", "GET log"])
      assert.is(await plain.outcome(line), "403 DENIED");
    assert.match(await get(port, "/clients.json"), /^403/);
    assert.match(await get(port, "/metrics"), /^200/);
  } finally {
    await cluster.stop();
  }
});

test("--http-allow-plain needs the flags with which RPC accepts both kinds of caller", () => {
  const flags = { http: "9101", certs: "certs", insecure: true, httpAllowPlain: true };
  assert.is(httpSettings(flags as ServerFlags)?.takesPlain, true);
  for (const missing of ["http", "certs", "insecure"])
    assert.throws(
      () => httpSettings({ ...flags, [missing]: undefined } as ServerFlags),
      /--http-allow-plain needs/,
    );
});

test.run();
