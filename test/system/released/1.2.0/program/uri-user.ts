/** Starts a test cluster whose client is named by a URI. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { startCluster } from "sundial-kv/server";

export async function useUriUser(): Promise<void> {
  const user = "spiffe://example.org/ann";
  const cluster = await startCluster({ size: 1, tls: { user } });
  const { subjectAltName } = new X509Certificate(readFileSync(join(cluster.certs!, "client.crt")));
  assert.equal(subjectAltName, `URI:${user}`);
  await cluster.close();
}
