// test-limit-ms: 300000
/** Revoking an intermediate CA locks out its certificates, whichever intermediates a peer chooses to send. */
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_MAY_ADMINISTER, KV_MAY_READ, KV_MAY_WRITE, KV_NULL } from "../../../src/kv/gen/kv.ts";
import { RAFT_HELLO } from "../../../src/kv/gen/raft.ts";
import { KvClient, KvDeniedError, KvRefusedError } from "../../../src/kv/index.ts";
import { introduce } from "../../../src/kv/native/members/agreement.ts";
import { serialName } from "../../../src/kv/platform/certs/certificate.ts";
import { PeerChains } from "../../../src/kv/platform/certs/peer-chains.ts";
import { type HostPort, parseAddress, RpcClient, tlsTransport } from "../../../src/oncrpc/index.ts";
import {
  Authority,
  CERTIFICATE_TOOLS_MISSING,
  type Certified,
  certificateFolder,
} from "../../support/certificates.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOfClass } from "../../support/failure.ts";
import { freePorts } from "../../support/free-ports.ts";
import { HttpCaller } from "../../support/http-api.ts";
import { PATIENT, startHttpCluster } from "../../support/http-cluster.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { testWithEtcd } from "../../support/real-etcd.ts";

const LACK = lackOf(CERTIFICATE_TOOLS_MISSING);
const SERVER = { altNames: "DNS:localhost,IP:127.0.0.1", keyUsages: "serverAuth,clientAuth" };

function serialOf(cert: string): string {
  return serialName(new X509Certificate(cert).serialNumber);
}

function revoke(kv: KvClient, { cert }: Certified): Promise<void> {
  const may = KV_MAY_READ | KV_MAY_WRITE | KV_MAY_ADMINISTER;
  const none = new Uint8Array(0);
  return kv.access.change({ granted: [{ who: serialOf(cert), denied: true, may, start: none, end: none }] });
}

/** Servers have all three CAs in ca.crt. Peers know only the root, so OpenSSL adds no intermediates to what they send. */
class Hierarchy {
  readonly root = new Authority("Root");
  readonly division = this.root.delegate("Division");
  readonly team = this.division.delegate("Team");
  readonly serverCerts = certificateFolder(
    "server",
    this.root.issue(SERVER),
    this.root.cert + this.division.cert + this.team.cert,
  );

  transport({ cert, key }: Certified, server: HostPort) {
    return tlsTransport(server, { prog: KV_NULL.prog, vers: KV_NULL.vers, cert, key, ca: this.root.cert });
  }

  client(own: Certified, address: string): KvClient {
    return new KvClient({
      servers: [address],
      timeoutMs: 60_000,
      transport: (server) => this.transport(own, server),
    });
  }
}

/** Revokes the CA two levels above a user who has connections open on both ports. */
async function requireLockedOut(cas: Hierarchy, address: string, httpPort: number): Promise<void> {
  const own = cas.team.issue({ commonName: "bob" });
  const bob = cas.client(own, address);
  const ofAdmin = cas.root.issue({ commonName: "admin" });
  // An unrelated CA that is sent along must not count.
  const admin = cas.client({ ...ofAdmin, cert: ofAdmin.cert + cas.division.cert }, address);
  const idle = new RpcClient(cas.transport(own, parseAddress(address)));
  try {
    const http = await new HttpCaller(httpPort, { ca: cas.root.cert, cert: own.cert, key: own.key }).ready();
    await bob.put("key", "before");
    await idle.connect();
    const stream = await http.events("prefix=secret");
    await stream.next();
    assert.match((await failureOfClass(KvRefusedError, revoke(bob, cas.division))).message, "the caller");

    await revoke(admin, cas.division);
    await admin.put("secret", "value");
    await failureOfClass(KvDeniedError, bob.get("key"));
    assert.is(await http.outcome("PUT keys/key"), "403 DENIED");
    assert.is((await stream.next()).data.code, "DENIED");
    await eventually("the idle connection is closed", () => !idle.connected || undefined);
  } finally {
    for (const client of [bob, admin, idle]) client.close();
  }
}

testThatNeeds(
  LACK,
  "a server rejects the users and servers of a revoked CA that they do not send",
  async () => {
    const cas = new Hierarchy();
    const adminCerts = certificateFolder("client", cas.root.issue(), cas.root.cert);
    const { cluster, ports } = await startHttpCluster(
      1,
      [...PATIENT, `--certs=${cas.serverCerts}`],
      adminCerts,
    );
    const { address } = cluster.server(1);
    const ofPeer = cas.team.issue(SERVER);
    const hello = (): Promise<unknown> => {
      const rpc = new RpcClient(cas.transport(ofPeer, parseAddress(address)));
      const args = introduce({ server: 2, incarnation: 1, address: "localhost:9002" }, []);
      return rpc.call(RAFT_HELLO, { ...args, called: address }).finally(() => rpc.close());
    };
    try {
      await hello();
      await requireLockedOut(cas, address, ports[0]!);
      await failureOfClass(Error, hello());
    } finally {
      await cluster.stop();
    }
  },
);

testWithEtcd("a gateway rejects the users of a revoked CA that they do not send", {}, async (etcd) => {
  const cas = new Hierarchy();
  const httpPort = (await freePorts(1))[0]!;
  const { address } = await etcd.gateway([`--certs=${cas.serverCerts}`, `--http=${httpPort}`, "--http-data"]);
  await requireLockedOut(cas, address, httpPort);
});

testThatNeeds(
  LACK,
  "every certificate of a renewed CA counts, and a CA that only has the same name does not",
  () => {
    const root = new Authority("Root");
    const team = root.delegate("Team");
    const signing = ["-CA", root.certFile, "-CAkey", root.keyFile];
    const renewal = ["req", "-x509", "-key", team.keyFile, "-subj", "/CN=Team", ...signing];
    const renewed = execFileSync("openssl", renewal, { encoding: "utf8", stdio: "pipe" });
    const issuers = [team.cert, renewed, root.cert];
    const chains = new PeerChains(
      [root.delegate("Team").cert, ...issuers].map((pem) => new X509Certificate(pem)),
    );
    const { cert } = team.issue();
    assert.equal(chains.of(new X509Certificate(cert)).serials, [cert, ...issuers].map(serialOf));
  },
);

test.run();
