/** Shows a configuration, and again whenever it changes, until Ctrl-C: `node examples/store/follow.ts [PREFIX]`. */
import { KvCancelledError, KvClient } from "sundial-kv";

const [prefix = "config/"] = process.argv.slice(2);
const kv = new KvClient();
const config = new Map<string, string>();

const stop = new AbortController();
process.once("SIGINT", () => stop.abort());

try {
  // Begins with what there is, so nothing can change unseen between a first read and the watch.
  for await (const { kind, key, value } of kv.watch({ prefix, withState: true, signal: stop.signal })) {
    if (kind === "delete") config.delete(key.toString());
    else config.set(key.toString(), value.toString());
    console.log(Object.fromEntries(config));
  }
} catch (error) {
  if (!(error instanceof KvCancelledError)) throw error;
} finally {
  kv.close();
}
