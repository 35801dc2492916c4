/** The store's clients in TypeScript. ../clients.ts describes the commands. */
import { certificates, KvClient, type KvLock } from "../../../src/kv/index.ts";
import { answerCommands, type Call } from "./answer-commands.ts";

const KEYS = 16;
const [servers = "", timeoutMs, , certs] = process.argv.slice(2);
const options = {
  servers: servers.split(","),
  timeoutMs: Number(timeoutMs) || undefined,
  ...(certs ? { transport: certificates(certs) } : {}),
};
let lock: KvLock;

function connect(): Call {
  const kv = new KvClient(options);
  return async (operation, data, number) => {
    if (operation === "put") await kv.put(`put/${data.length}/${number % KEYS}`, data);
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
