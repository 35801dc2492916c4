/** What `--http` answers to those who must not be lied to: load balancers, Kubernetes, browsers. */
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { writeFileSync } from "node:fs";
import { request, type Server } from "node:http";
import { request as secureRequest } from "node:https";
import { join } from "node:path";
import type { SecureContextOptions, TLSSocket } from "node:tls";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { HttpOptions } from "../../../../src/kv/front/http/server.ts";
import { Site } from "../../../../src/kv/front/http/site.ts";
import type { Monitor } from "../../../../src/kv/front/monitor/monitor.ts";
import type { PageData } from "../../../../src/kv/front/monitor/page-data.ts";
import { realClock } from "../../../../src/kv/front/real-ports.ts";
import { NO_REPORTS } from "../../../../src/kv/front/reports.ts";
import { type KvSeat, KvStanding } from "../../../../src/kv/gen/kv.ts";
import { unformedKvHandlers } from "../../../../src/kv/native/handlers/unformed.ts";
import { CertificateDirectory } from "../../../../src/kv/platform/certs/directory.ts";
import { KvServerError } from "../../../../src/kv/platform/server-error.ts";
import { callHandler } from "../../../../src/kv/protocol/handlers.ts";
import { warn } from "../../../../src/oncrpc/contain.ts";
import { Authority, CERTIFICATE_TOOLS_MISSING, type Certified } from "../../../support/certificates.ts";
import { freePorts } from "../../../support/free-ports.ts";
import { lackOf, testThatNeeds } from "../../../support/needs.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";

interface Reply {
  readonly status: number;
  readonly text: string;
  readonly headers: Readonly<Record<string, unknown>>;
}

function ask(port: number, path: string, options: { method?: string; host?: string } = {}): Promise<Reply> {
  const { method = "GET", host = `localhost:${port}` } = options;
  return new Promise((resolve, reject) => {
    const asked = request({ host: "127.0.0.1", port, path, method, headers: { host } }, async (response) => {
      const chunks = await response.toArray();
      resolve({
        status: response.statusCode!,
        text: Buffer.concat(chunks).toString(),
        headers: response.headers,
      });
    });
    asked.on("error", reject).end();
  });
}

const at = (port: number): HttpOptions => ({ address: { host: "127.0.0.1", port }, onError: warn });

async function withSite(body: (site: Site, port: number) => Promise<void>): Promise<void> {
  const [port] = await freePorts(1);
  const site = await Site.open(at(port!), realClock);
  try {
    await body(site, port!);
  } finally {
    await site.close();
  }
}

/** A server that can do nothing but to read, or not. */
const reading = (read: Monitor["read"]): Monitor =>
  ({ read, lapseOf: (_) => undefined, endingFirstOf: (_) => undefined }) as Monitor;

test("a server is alive from its first moment, and ready when a read misses nothing", () =>
  withSite(async (site, port) => {
    assert.is((await ask(port, "/livez")).status, 200);
    const starting = await ask(port, "/readyz");
    assert.is(starting.status, 503);
    assert.match(starting.text, "starting");
    site.show(reading(async () => undefined));
    assert.equal(await ask(port, "/readyz").then(({ status, text }) => [status, text]), [200, "ok\n"]);
    site.show(reading(async () => "no majority"));
    assert.equal(await ask(port, "/readyz").then(({ status, text }) => [status, text]), [
      503,
      "not ready: no majority\n",
    ]);
    site.leave();
    assert.match((await ask(port, "/readyz")).text, "the server is stopping");
    assert.is((await ask(port, "/livez")).status, 200);
  }));

test("whoever opens the page right after the start is told how the servers are, and not that there are none", () =>
  withSite(async (site, port) => {
    const { status } = unformedKvHandlers(1, "localhost:1", false, NO_REPORTS);
    const seat = {
      server: 1,
      address: "localhost:1",
      standing: KvStanding.KV_VOTER,
      reachable: true,
    } as KvSeat;
    let answerLook = (): void => {};
    const asked = new Promise<void>((resolve) => {
      answerLook = resolve;
    });
    let looks = 0;
    site.show({
      seats: async () => {
        looks += 1;
        // The first to look is the site itself.
        if (looks === 2) answerLook();
        return { self: 1, seats: [seat] };
      },
      status: async () => asked.then(() => callHandler({ status }, "status", undefined)),
      metrics: async () => [],
      askForResources: async () => ({ resources: [] }),
      mayAdminister: () => false,
      lines: [],
    } as unknown as Monitor);
    const { sentence, servers } = JSON.parse((await ask(port, "/cluster.json")).text) as PageData;
    assert.equal(
      servers.map(({ server, role }) => [server, role]),
      [[1, "follower"]],
    );
    assert.match(sentence, "The cluster is not formed yet");
  }));

test("a read that nobody confirms is given up after a second", () =>
  withSite(async (site, port) => {
    site.show(reading(() => new Promise(() => {})));
    const { status, text } = await ask(port, "/readyz");
    assert.is(status, 503);
    assert.match(text, "majority");
  }));

test("nothing can be changed, and no page from elsewhere gets in by a name of its own", () =>
  withSite(async (_site, port) => {
    const posted = await ask(port, "/livez", { method: "POST" });
    assert.equal([posted.status, posted.headers["allow"]], [405, "GET, HEAD"]);
    assert.is((await ask(port, "/livez", { host: "evil.example" })).status, 403);
    assert.is((await ask(port, "/livez", { host: `[::1]:${port}` })).status, 200);
    const { headers } = await ask(port, "/livez");
    assert.match(String(headers["content-security-policy"]), "default-src 'none'");
    assert.is((await ask(port, "//")).status, 404);
  }));

testThatNeeds(
  lackOf(CERTIFICATE_TOOLS_MISSING),
  "with certificates it speaks HTTPS, and shows itself to those alone who have one; probes have none",
  async () => {
    const authority = new Authority("Cluster");
    const directory = scratchDirectory();
    const use = ({ cert, key }: Certified): void => {
      writeFileSync(join(directory, "ca.crt"), authority.cert);
      writeFileSync(join(directory, "server.crt"), cert);
      writeFileSync(join(directory, "server.key"), key);
    };
    use(
      authority.issue({ commonName: "first", altNames: "DNS:localhost", keyUsages: "serverAuth,clientAuth" }),
    );
    const [port] = await freePorts(1);
    const site = await Site.open(
      { ...at(port!), certificates: new CertificateDirectory(directory, "server") },
      realClock,
    );
    site.show(reading(async () => undefined));
    const { cert, key } = authority.issue({ commonName: "alice" });
    const askWith = (path: string, shown: SecureContextOptions): Promise<readonly [unknown, string]> =>
      new Promise((resolve, reject) => {
        const options = { ...shown, ca: authority.cert, port: port!, path, agent: false };
        const asked = secureRequest(options, (response) => {
          const { subject } = (response.socket as TLSSocket).getPeerCertificate();
          response.resume();
          resolve([response.statusCode, String(subject.CN)]);
        });
        asked.on("error", reject).end();
      });
    assert.equal(await askWith("/readyz", {}), [200, "first"]);
    assert.equal(await askWith("/", {}), [403, "first"]);
    assert.equal(await askWith("/", { cert, key }), [200, "first"]);
    const stranger = new Authority("Other").issue({ commonName: "alice" });
    assert.equal(await askWith("/", { cert: stranger.cert, key: stranger.key }), [403, "first"]);
    use(
      authority.issue({
        commonName: "second",
        altNames: "DNS:localhost",
        keyUsages: "serverAuth,clientAuth",
      }),
    );
    assert.equal(await askWith("/livez", {}), [200, "second"]);
    await site.close();
  },
);

test("connections that cannot be accepted, as with too many open files, do not end the server", () =>
  withSite(async (_site, port) => {
    let server: Server | undefined;
    const found = (message: unknown): void => {
      ({ server } = message as { server: Server });
    };
    subscribe("http.server.request.start", found);
    await ask(port, "/livez");
    unsubscribe("http.server.request.start", found);
    for (let i = 0; i < 3; i++) server!.emit("error", new Error("accept EMFILE"));
    assert.is((await ask(port, "/livez")).status, 200);
  }));

test("a port that is taken is told as such", () =>
  withSite(async (_site, port) => {
    const error = await Site.open(at(port), realClock).catch((reason: unknown) => reason);
    assert.instance(error, KvServerError);
    assert.is((error as KvServerError).code, "CANNOT_LISTEN");
    assert.match((error as KvServerError).message, /--http: cannot listen on .*: address already in use/);
  }));

test.run();
