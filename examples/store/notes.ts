/** Notes that all machines see: `node examples/store/notes.ts add NAME TEXT`, `show NAME`, `list` or `remove NAME`. */
import { KvClient, KvConflictError, KvError } from "sundial-kv";

const PREFIX = "notes/";

async function add(kv: KvClient, name: string, text: string): Promise<void> {
  // 0: only if there is no such key yet.
  await kv.put(PREFIX + name, text, { ifRevision: 0 });
  console.log(`added ${name}`);
}

async function show(kv: KvClient, name: string): Promise<void> {
  const note = await kv.get(PREFIX + name);
  console.log(note === undefined ? `there is no note ${name}` : note.value.toString());
}

async function list(kv: KvClient): Promise<void> {
  for await (const { key, value } of kv.scan({ prefix: PREFIX }))
    console.log(`${key.toString().slice(PREFIX.length)}: ${value}`);
}

async function remove(kv: KvClient, name: string): Promise<void> {
  const removed = await kv.delete(PREFIX + name);
  console.log(removed === undefined ? `there is no note ${name}` : `removed ${name}`);
}

const [command, name, text] = process.argv.slice(2);
const kv = new KvClient({ timeoutMs: 5_000 });
try {
  if (command === "add" && name && text !== undefined) await add(kv, name, text);
  else if (command === "show" && name) await show(kv, name);
  else if (command === "list") await list(kv);
  else if (command === "remove" && name) await remove(kv, name);
  else {
    console.error("usage: notes.ts add NAME TEXT | show NAME | list | remove NAME");
    process.exitCode = 2;
  }
} catch (error) {
  if (!(error instanceof KvError)) throw error;
  console.error(error instanceof KvConflictError ? `the note ${name} exists already` : error.message);
  process.exitCode = 1;
} finally {
  kv.close();
}
