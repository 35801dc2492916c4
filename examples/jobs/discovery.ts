/** Registers an instance of a service, and lists all instances: `node examples/jobs/discovery.ts NAME ADDRESS`. */
import { text } from "sundial-kv";
import { kv } from "./client.ts";

const [name = "web-1", address = "localhost:8001"] = process.argv.slice(2);
const web = kv.namespace("services/web/", { codec: text() });

// The key is deleted at shutdown, expires after a crash, and is put again after an outage.
await web.register(name, address, { ttlMs: 5_000 });
const instances = await web.cache();

function printInstances(): void {
  const addresses = instances.entries().map(({ value }) => value);
  console.log(`instances: ${addresses.join(" ")}`);
}

for await (const _ of instances.changes()) printInstances();
