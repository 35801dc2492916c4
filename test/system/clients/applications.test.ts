// test-mostly-waits
// test-priority
// test-exclusive
// test-limit-ms: 400000
// test-budget-s: 60
/**
 * Sixteen first programs go through everything that an operator does: live configuration, a registration, a cron leader
 * and a counter, in each of the four clients. They print `outage` and `recovered`, `config VALUE` after each change, and
 * `added` or an error code after each addition.
 */
import { X509Certificate } from "node:crypto";
import { cpSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { certificates, type KvClient } from "../../../src/kv/index.ts";
import {
  Authority,
  CERTIFICATE_TOOLS_MISSING,
  certificateFolder,
  type Wish,
} from "../../support/certificates.ts";
import { start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import {
  goCommand,
  lackOfGo,
  lackOfPython,
  lackOfPythonPackage,
  pythonCommand,
} from "../../support/languages.ts";
import { loaderFlags } from "../../support/loader-flags.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { RealCluster } from "../../support/real-cluster.ts";
import { Fleet } from "./applications/fleet.ts";
import { gone } from "./scenarios/stage.ts";

const NODE_APPLICATION = new URL("./applications/application.ts", import.meta.url);
const BLOCKING_APPLICATION = new URL("./applications/blocking_application.py", import.meta.url);
const ASYNCIO_APPLICATION = new URL("./applications/asyncio_application.py", import.meta.url);
const GO_APPLICATION = new URL("./applications/application.go", import.meta.url);
const NODE_WORKERS = new URL("./applications/web-workers.ts", import.meta.url);
const PYTHON_WORKERS = new URL("./applications/web_workers.py", import.meta.url);

const nodeCommand = (program: URL): string[] => [
  process.execPath,
  ...loaderFlags(program),
  fileURLToPath(program),
];

/** One cluster with TLS, and the certificate directory that all programs share. */
class Site {
  readonly cluster: RealCluster;
  readonly admin: KvClient;
  readonly environment: Readonly<Record<string, string>>;
  private readonly authority: Authority;
  private readonly adminCerts: string;
  private readonly certs: string;

  static async prepare(): Promise<Site> {
    const authority = new Authority("cluster");
    const own = authority.issue({
      altNames: "DNS:localhost,IP:127.0.0.1",
      keyUsages: "serverAuth,clientAuth",
    });
    const flags = [`--certs=${certificateFolder("server", own, authority.cert)}`];
    return new Site(await RealCluster.prepare({ flags }), authority);
  }

  private constructor(cluster: RealCluster, authority: Authority) {
    this.cluster = cluster;
    this.authority = authority;
    this.adminCerts = this.issue({ commonName: "admin" });
    this.certs = this.issue({ commonName: "app" });
    for (const server of cluster.servers) server.certs = this.adminCerts;
    this.admin = cluster.client({ transport: certificates(this.adminCerts) });
    this.environment = { SUNDIAL_SERVERS: cluster.addresses.join(), SUNDIAL_CERTS: this.certs };
  }

  async startServers(): Promise<void> {
    for (const server of this.cluster.servers) if (!server.isRunning) server.start();
    await this.cluster.leader();
  }

  async command(...args: string[]): Promise<void> {
    const { code, stderr } = await this.cluster.kvClient(
      `--certs=${this.adminCerts}`,
      "--timeout=30s",
      ...args,
    );
    assert.is(code, 0, stderr);
  }

  /** Replaces the programs' certificate, and returns the serial number of the previous one. */
  renew(wish: Wish = {}): string {
    const { serialNumber } = new X509Certificate(readFileSync(join(this.certs, "client.crt")));
    cpSync(this.issue({ commonName: "app", ...wish }), this.certs, { recursive: true });
    return serialNumber;
  }

  private issue(wish: Wish): string {
    const { authority } = this;
    return certificateFolder("client", authority.issue({ keyUsages: "clientAuth", ...wish }), authority.cert);
  }
}

/** What an operator does, in this order. The programs must work after each event. */
const EVENTS: Record<string, (site: Site, fleet: Fleet) => Promise<void>> = {
  async "a start before the cluster"(site, fleet) {
    await fleet.fails("that the cluster is not up");
    await site.startServers();
  },
  async "a rolling restart"(site) {
    for (const server of site.cluster.servers) {
      server.signal("SIGTERM");
      await server.ended();
      await site.startServers();
    }
  },
  async "an outage of all servers"(site, fleet) {
    for (const server of site.cluster.servers) server.signal("SIGKILL");
    await Promise.all(site.cluster.servers.map((server) => server.ended()));
    await fleet.fails("the outage");
    await site.startServers();
  },
  "a rolling deploy": (_, fleet) => fleet.deploy(),
  "a renewal, and the revocation of the old certificate": (site) =>
    site.command("cert", "revoke", "--serial", site.renew()),
  async "a renewal after the certificate has expired"(site, fleet) {
    const endMs = Date.now() + 4_000;
    // The revocation makes the programs reconnect with the certificate that is about to expire.
    await site.command("cert", "revoke", "--serial", site.renew({ valid: [endMs - 60_000, endMs] }));
    await eventually("the certificate has expired", () => Date.now() > endMs || undefined);
    await fleet.fails("the expiry");
    site.renew();
  },
  async "enabling permissions with a gap between the grants"(site, fleet) {
    await site.command("access", "grant", "user:admin", "admin");
    // A cache learns of the denial when its long poll ends.
    await site.admin.put("app/config/phase", "denied");
    await fleet.fails("the denial");
    await eventually(
      "the keys expire",
      async () => (await site.admin.count({ prefix: "app/services/" })) === 0 || undefined,
    );
    await site.command("access", "grant", "user:app", "read,write", "app/");
  },
};

let prepared: Promise<Site> | undefined;

function sharedSite(): Promise<Site> {
  prepared ??= Site.prepare();
  return prepared;
}

test.after(async () => void (await (await prepared)?.cluster.stop()));

const lackOfTools = lackOf(CERTIFICATE_TOOLS_MISSING);

testThatNeeds(
  lackOfTools ?? lackOfPython() ?? lackOfGo(),
  "sixteen programs survive everything that an operator does",
  async () => {
    const site = await sharedSite();
    const commands = {
      typescript: nodeCommand(NODE_APPLICATION),
      blocking: pythonCommand(fileURLToPath(BLOCKING_APPLICATION)),
      asyncio: pythonCommand(fileURLToPath(ASYNCIO_APPLICATION)),
      go: await goCommand(fileURLToPath(GO_APPLICATION)),
    };
    const fleet = new Fleet(commands, site.environment, site.admin);
    try {
      for (const [name, event] of Object.entries(EVENTS)) {
        await event(site, fleet);
        await fleet.works(name);
      }
      await fleet.stop();
      await fleet.verifyCounters();
    } catch (error) {
      throw site.cluster.explained(error);
    } finally {
      fleet.kill();
    }
  },
);

/** Checks a web server with two workers, whose module creates a cache and a shared registration at import. */
async function checkWorkers(site: Site, port: number, command: readonly string[]): Promise<void> {
  const { admin } = site;
  const server = start(command, { env: { ...site.environment, PORT: String(port) } });
  const ask = async (): Promise<string> => (await fetch(`http://127.0.0.1:${port}`)).text();
  const bothSee = async (value: string): Promise<void> => {
    const workers = new Set<string>();
    await eventually(`both workers see ${value}`, async () => {
      for (const response of await Promise.all([ask(), ask(), ask(), ask()]))
        if (response.endsWith(` ${value}`)) workers.add(response);
      return workers.size === 2 || undefined;
    }).catch((cause: unknown) => Promise.reject(new Error(server.stderr(), { cause })));
  };
  try {
    for (const value of [`first-${port}`, `second-${port}`]) {
      await admin.put("app/config/phase", value);
      await bothSee(value);
    }
    assert.ok(await admin.get(`app/web/${port}`));
  } finally {
    server.process.kill("SIGTERM");
  }
  assert.is((await server.ended).code, 0, server.stderr());
}

testThatNeeds(
  lackOfTools ?? lackOfPythonPackage("gunicorn"),
  "a cache and a shared registration work in the workers of gunicorn and node:cluster",
  async () => {
    const site = await sharedSite();
    await site.startServers();
    const ports = await freePorts(3);
    const [plain, preloaded, node] = ports as [number, number, number];
    const gunicorn = (port: number, ...flags: string[]): string[] => [
      ...pythonCommand("-m", "gunicorn", "--workers=2", "--no-control-socket", ...flags),
      `--bind=127.0.0.1:${port}`,
      `--chdir=${dirname(fileURLToPath(PYTHON_WORKERS))}`,
      "web_workers:app",
    ];
    await checkWorkers(site, plain, gunicorn(plain));
    await checkWorkers(site, preloaded, gunicorn(preloaded, "--preload"));
    await checkWorkers(site, node, nodeCommand(NODE_WORKERS));
    for (const port of ports) await gone(site.admin, `app/web/${port}`);
  },
);

test.run();
