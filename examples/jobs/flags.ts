/** Keeps feature flags in memory: `node examples/jobs/flags.ts`. Try `kv_client put flags/theme dark`. */
import { text } from "sundial-kv";
import { kv } from "./client.ts";

const flags = await kv.namespace("flags/", { codec: text() }).cache();

/** Reading a flag makes no request, so it also works during an outage. */
function render(): void {
  const theme = flags.get("theme")?.value ?? "light";
  const banner = flags.get("banner")?.value ?? "none";
  console.log(`theme ${theme}, banner ${banner}`);
}

// The loop runs once at the start, and again after each change.
for await (const _ of flags.changes()) render();
