import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { KV_CLIENT, ROOT, run, start } from "../../support/child-programs.ts";
import { freePorts } from "../../support/free-ports.ts";
import { HttpCaller } from "../../support/http-api.ts";
import { startHttpCluster } from "../../support/http-cluster.ts";
import { lackOf } from "../../support/needs.ts";
import type { RealCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const NGINX = "/usr/sbin/nginx";
export const NGINX_LACK: string | undefined = existsSync(NGINX) ? undefined : lackOf(["nginx"]);

export interface NginxCluster {
  readonly cluster: RealCluster;
  /** Calls nginx as the user ann. */
  readonly http: HttpCaller;
  readonly credentials: Readonly<Record<"ca" | "cert" | "key", Buffer>>;
  /** The directory with ann's certificate. */
  readonly certs: string;
}

/** Runs three servers behind `ops/nginx.conf`, in which only addresses and paths are replaced. */
export async function withNginx(body: (running: NginxCluster) => Promise<void>): Promise<void> {
  const home = scratchDirectory();
  for (const args of [["ca"], ["server", "localhost", "127.0.0.1"], ["client", "proxy"], ["client", "ann"]]) {
    const { code, stderr } = await run([process.execPath, KV_CLIENT, `--certs=${home}`, "cert", ...args]);
    assert.is(code, 0, stderr);
  }
  const { cluster, ports } = await startHttpCluster(
    3,
    [`--certs=${join(home, "localhost")}`],
    join(home, "ann"),
  );
  const port = (await freePorts(1))[0]!;
  const site = readFileSync(join(ROOT, "ops", "nginx.conf"), "utf8")
    .replace(/db(\d):9101/g, (_all, id) => `127.0.0.1:${ports[id - 1]}`)
    .replace("listen 443", `listen 127.0.0.1:${port}`)
    .replaceAll("kv.example.com", "localhost")
    .replaceAll("/etc/nginx/sundial/public", join(home, "localhost"))
    .replaceAll("/etc/nginx/sundial", home);
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
    (kind) => `${kind}_temp_path ${kind};`,
  );
  writeFileSync(
    join(home, "nginx.conf"),
    `daemon off; master_process off; pid pid; events {} http { access_log off; ${paths.join("\n")}\n${site} }`,
  );
  const nginx = start([NGINX, "-p", home, "-c", "nginx.conf", "-e", "stderr"]);
  const file = (name: string): Buffer => readFileSync(join(home, "ann", name));
  const credentials = { ca: file("ca.crt"), cert: file("client.crt"), key: file("client.key") };
  try {
    const http = await new HttpCaller(port, { ...credentials, host: "localhost", family: 4 }).ready();
    await body({ cluster, http, credentials, certs: join(home, "ann") });
  } catch (error) {
    console.error(nginx.stderr());
    throw error;
  } finally {
    nginx.process.kill("SIGKILL");
    await Promise.all([nginx.ended, cluster.stop()]);
  }
}
