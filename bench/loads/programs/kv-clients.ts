/** The store's clients in TypeScript. ../clients.ts describes the commands. */
import { z } from "zod";
import { certificates, json, KvClient, type KvLock } from "../../../src/kv/index.ts";
import { answerCommands, type Call } from "./answer-commands.ts";

const KEYS = 16;
const [servers = "", timeoutMs, , certs] = process.argv.slice(2);
const options = {
  servers: servers.split(","),
  timeoutMs: Number(timeoutMs) || undefined,
  ...(certs ? { transport: certificates(certs) } : {}),
};
let lock: KvLock;
let shared: KvClient | undefined;

const FIRST_VERSION = json(z.object({ visits: z.number() }));

async function updateNewerRecord(kv: KvClient, key: string, note: string): Promise<void> {
  await kv.put(key, JSON.stringify({ visits: 0, note }));
  await kv.namespace("", { codec: FIRST_VERSION }).update(async (tx) => {
    tx.put(key, { visits: (await tx.get(key))!.value.visits + 1 });
  });
}

function connect(): Call {
  const kv = new KvClient(options);
  const common = shared ?? kv;
  shared = common;
  return async (operation, data, number, tasks) => {
    if (operation === "put") await kv.put(`put/${data.length}/${number % KEYS}`, data);
    else if (operation === "hot-put") await common.put("hot", data);
    else if (operation === "shared-put") await common.put(`task/${number % tasks}`, data);
    else if (operation === "update")
      await updateNewerRecord(common, `record/${number % tasks}`, "x".repeat(data.length));
    else if ((await kv.get(`size/${data.length}/${number % KEYS}`))?.value.length !== data.length)
      throw new Error("the value is wrong");
  };
}

await answerCommands(connect, {
  async lock() {
    lock = await new KvClient(options).lock("lock");
  },
  held: async () => lock.signal.throwIfAborted(),
});
