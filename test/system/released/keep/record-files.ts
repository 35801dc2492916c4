/** Records the files that a release's `kv_client` and client library write, each with its expected contents in `expected.json`. */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import type * as Sundial from "../../../../src/kv/index.ts";
import { succeed } from "../../../support/languages.ts";
import { withCluster } from "../../../support/real-cluster.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import type { Release } from "../release.ts";
import { type FilesTruth, toBytes, toText } from "../truth.ts";

const PERMANENT = {
  "binary \0\xff": "\xfe\0\x01",
  "cfg/empty": "",
  "cfg/lines": 'one\r\n"two"\\\n',
  "cfg/number": "007",
  "utf-8 \xc3\xa4": "\xe2\x82\xac",
};
const EXPIRING = {
  "cfg/session": "ann",
  "web/1": "10.0.0.7:80",
  "web/0001798442000000": "has the form of a lock key",
};
/** Only its marks tell the version from a number, the null from an empty string, and the route from a directory. */
const DOCUMENT = {
  version: "1.10",
  proxy: null,
  routes: { "api/v1": 8080 },
  db: { host: "db1", isReadOnly: false },
};

async function recordFallbackFile(release: Release, servers: readonly string[], path: string): Promise<void> {
  const { KvClient } = await release.import<typeof Sundial>("sundial-kv");
  await using kv = new KvClient({ servers });
  const settings = await kv.config("shop/", z.unknown(), { fallbackFile: path });
  await settings.close();
}

export async function recordFiles(release: Release): Promise<void> {
  const into = join(release.kept, "files");
  rmSync(into, { recursive: true, force: true });
  mkdirSync(into);
  const program = await release.program("kv_client");
  const env = { SUNDIAL_CONFIG: join(into, "contexts") };
  const kvClient = (...args: string[]): Promise<string> =>
    succeed([process.execPath, program, ...args], { env });

  let lock = "";
  await withCluster({ size: 1, executable: await release.program("kv_server") }, async (cluster) => {
    const kv = cluster.client();
    for (const [key, value] of Object.entries(PERMANENT)) await kv.put(toBytes(key), toBytes(value));
    for (const [key, value] of Object.entries(EXPIRING)) await kv.put(key, value, { ttlMs: 3_600_000 });
    lock = toText((await kv.lock("jobs/nightly", { ttlMs: 3_600_000 })).place);
    await kvClient(`--server=${cluster.addresses.join()}`, "export", join(into, "export.jsonl"));
    await kvClient(`--server=${cluster.addresses.join()}`, "export", "--plain", join(into, "plain.jsonl"));
    const part = [`--server=${cluster.addresses.join()}`, "export", "--prefix=cfg/", "--exclude=number"];
    await kvClient(...part, join(into, "part.jsonl"));
    await kvClient(...part, `--dir=${join(into, "part")}`);

    const source = join(scratchDirectory(), "shop.json");
    writeFileSync(source, JSON.stringify(DOCUMENT));
    const server = `--server=${cluster.addresses.join()}`;
    await kvClient(server, "import", "--format=json", "--add-prefix=shop/", source);
    await kvClient(server, "export", "--prefix=shop/", join(into, "document.jsonl"));
    await recordFallbackFile(release, cluster.addresses, join(into, "settings"));
  });

  await kvClient(
    "context",
    "set",
    "secure",
    "--server=localhost:9002,localhost:9003",
    "--certs=/etc/sundial",
  );
  await kvClient("context", "set", "local", "--server=localhost:9001", "--output=json");
  await kvClient("context", "use", "local");
  const contexts = await kvClient("context", "list", "--output=json");
  const expected: FilesTruth = {
    permanent: PERMANENT,
    expiring: EXPIRING,
    lock,
    contexts,
    document: DOCUMENT,
  };
  writeFileSync(join(into, "expected.json"), JSON.stringify(expected));
}
