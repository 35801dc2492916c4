/**
 * Users who share a cluster: `root` administers, `ann` has the prefix `ann/`, and `bob` has `bob/` and may read `ann/`.
 * He is in the group `helpers`, which has no permissions.
 */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { FrontEndClient } from "../../src/kv/client/front-end-client.ts";
import { KV_MAY_ADMINISTER, KV_MAY_READ, KV_MAY_WRITE, type KvRight } from "../../src/kv/gen/kv.ts";
import { certificates } from "../../src/kv/index.ts";
import { KV_CLIENT, run } from "./child-programs.ts";
import { freePorts } from "./free-ports.ts";
import { HttpCaller, type Sent } from "./http-api.ts";
import type { RealEtcd } from "./real-etcd.ts";
import { scratchDirectory } from "./scratch-directory.ts";

const USERS = ["root", "ann", "bob"] as const;
type User = (typeof USERS)[number];

export interface Tenant {
  readonly kv: FrontEndClient;
  readonly http: HttpCaller;
}

/** Each user's clients of one server. */
export interface Tenants extends Readonly<Record<User, Tenant>> {
  close(): void;
}

let home: Promise<string> | undefined;

async function makeCertificates(): Promise<string> {
  const directory = scratchDirectory();
  for (const args of [
    ["ca"],
    ["server", "localhost", "127.0.0.1"],
    ...USERS.map((user) => ["client", user, ...(user === "bob" ? ["--group=helpers"] : [])]),
  ]) {
    const { code, stderr } = await run([
      process.execPath,
      KV_CLIENT,
      `--certs=${directory}`,
      "cert",
      ...args,
    ]);
    assert.is(code, 0, stderr);
  }
  return directory;
}

export async function tenantCerts(name: User | "localhost"): Promise<string> {
  home ??= makeCertificates();
  return join(await home, name);
}

export async function tenantsAt(address: string, httpPort: number): Promise<Tenants> {
  const connect = async (user: User): Promise<Tenant> => {
    const certs = await tenantCerts(user);
    const file = (name: string): Buffer => readFileSync(join(certs, name));
    const tls = { ca: file("ca.crt"), cert: file("client.crt"), key: file("client.key") };
    return {
      http: await new HttpCaller(httpPort, tls).ready(),
      kv: new FrontEndClient({ servers: [address], timeoutMs: 60_000, transport: certificates(certs) }),
    };
  };
  const tenants = { root: await connect("root"), ann: await connect("ann"), bob: await connect("bob") };
  return {
    ...tenants,
    close() {
      for (const user of USERS) tenants[user].kv.close();
    },
  };
}

export async function tenantsAtNewGateway(etcd: RealEtcd, executable?: string): Promise<Tenants> {
  const port = (await freePorts(1))[0]!;
  const flags = [
    `--certs=${await tenantCerts("localhost")}`,
    `--http=${port}`,
    "--http-data",
    "--request-timeout-ms=60000",
  ];
  return tenantsAt((await etcd.gateway(flags, {}, executable)).address, port);
}

export function grantPrefixes({ root }: Tenants): Promise<void> {
  const right = (user: User, may: number, start = "", end = ""): KvRight => ({
    who: `user:${user}`,
    denied: false,
    may,
    start: Buffer.from(start),
    end: Buffer.from(end),
  });
  return root.kv.access.change({
    granted: [
      right("root", KV_MAY_ADMINISTER),
      right("ann", KV_MAY_READ | KV_MAY_WRITE, "ann/", "ann0"),
      right("bob", KV_MAY_READ | KV_MAY_WRITE, "bob/", "bob0"),
      right("bob", KV_MAY_READ, "ann/", "ann0"),
    ],
  });
}

export function withKey(key: string, body: Sent["body"] = ""): Sent {
  return { headers: { "idempotency-key": key }, body };
}

/** The id that a server without a secret derives from a user's Idempotency-Key. */
export function publicId(purpose: string, key: string, user: string = "ann"): Buffer {
  return createHash("sha256").update(`${purpose} ["${user}","${key}"]`).digest().subarray(0, 8);
}

export function publicLease(key: string, ttlMs: number, endsWithKeys: boolean, user?: string): string {
  const id = publicId(`lease ${ttlMs} ${endsWithKeys}`, key, user);
  id[0]! &= 0x7f;
  return id.toString("hex");
}
