import { KV_MAY_ADMINISTER, KV_MAY_READ, KV_MAY_WRITE } from "../../../../src/kv/gen/kv.ts";
import { certificates } from "../../../../src/kv/index.ts";
import { Authority, certificateFolder } from "../../../support/certificates.ts";
import { RealCluster } from "../../../support/real-cluster.ts";

/** A server with TLS and three users: `admin`, `bob` who may only read, and `web` who may only write. */
export interface SecureServer {
  readonly cluster: RealCluster;
  readonly port: number;
  readonly authority: Authority;
  /** Creates a certificate directory for a user. */
  readonly folder: (commonName: string, issuer?: Authority) => string;
}

export async function startSecureServer(): Promise<SecureServer> {
  const authority = new Authority("cluster");
  const folder = (commonName: string, issuer: Authority = authority): string =>
    certificateFolder("client", issuer.issue({ commonName, keyUsages: "clientAuth" }), issuer.cert);
  const own = authority.issue({ altNames: "DNS:localhost,IP:127.0.0.1", keyUsages: "serverAuth,clientAuth" });
  const flags = [`--certs=${certificateFolder("server", own, authority.cert)}`];
  const cluster = await RealCluster.prepare({ size: 1, flags });
  const admin = folder("admin");
  cluster.server(1).certs = admin;
  cluster.server(1).start();
  await cluster.leader();
  const all = { denied: false, start: new Uint8Array(0), end: new Uint8Array(0) };
  await cluster.client({ transport: certificates(admin) }).access.change({
    granted: [
      { ...all, who: "user:admin", may: KV_MAY_ADMINISTER },
      { ...all, who: "user:bob", may: KV_MAY_READ },
      { ...all, who: "user:web", may: KV_MAY_WRITE },
    ],
  });
  return { cluster, port: cluster.server(1).port, authority, folder };
}
