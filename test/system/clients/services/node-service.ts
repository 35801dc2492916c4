/** An HTTP service that cancels its calls when its own client disconnects. See `workload.ts` for the routes. */
import { appendFile } from "node:fs/promises";
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { certificates, KvCancelledError, KvClient, KvError, type KvLock } from "../../../../src/kv/index.ts";

const REQUEST_TIMEOUT_MS = 1_000;

const { PORT, SUNDIAL_SERVERS = "", SUNDIAL_CERTS = "" } = process.env;
const kv = new KvClient({ servers: SUNDIAL_SERVERS.split(","), transport: certificates(SUNDIAL_CERTS) });

async function handle({ pathname, searchParams }: URL, signal: AbortSignal): Promise<string> {
  if (pathname === "/add") return String(await kv.add(searchParams.get("key")!, 1, { signal }));
  if (pathname === "/locked")
    await kv.withLock(searchParams.get("name")!, (lock) => work(lock, searchParams.get("log")!), { signal });
  return "";
}

async function work({ ticket }: KvLock, log: string): Promise<void> {
  await appendFile(log, `enter ${ticket}\n`);
  await sleep(10);
  await appendFile(log, `leave ${ticket}\n`);
}

const server = createServer(async (request, response) => {
  const controller = new AbortController();
  const timer = setTimeout(() => controller.abort(), REQUEST_TIMEOUT_MS);
  response.on("close", () => controller.abort());
  try {
    response.end(await handle(new URL(request.url!, "http://localhost"), controller.signal));
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    const isUncertain = error.code === "UNCERTAIN" || (error instanceof KvCancelledError && error.uncertain);
    response.writeHead(isUncertain ? 504 : 503).end(error.message);
  } finally {
    clearTimeout(timer);
  }
}).listen(Number(PORT), "127.0.0.1");

process.once("SIGTERM", async () => {
  server.close();
  await kv.shutdown();
});
