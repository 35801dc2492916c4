/** The server of `web_workers.py`, with two workers of `node:cluster`. */
import cluster from "node:cluster";
import { createServer } from "node:http";
import { certificates, KvClient } from "../../../../src/kv/index.ts";

const { PORT, SUNDIAL_SERVERS = "", SUNDIAL_CERTS = "" } = process.env;
const kv = new KvClient({ servers: SUNDIAL_SERVERS.split(","), transport: certificates(SUNDIAL_CERTS) });
const config = await kv.cache({ prefix: "app/config/" });
await kv.register(`app/web/${PORT}`, "up", { ttlMs: 4_000, shared: true });

process.on("SIGTERM", () => void kv.shutdown().then(() => process.exit()));

if (cluster.isPrimary) {
  cluster.fork();
  cluster.fork();
} else {
  createServer((_, response) => {
    response.setHeader("Connection", "close");
    response.end(`${process.pid} ${config.get("app/config/phase")?.value}`);
  }).listen(Number(PORT), "127.0.0.1");
}
