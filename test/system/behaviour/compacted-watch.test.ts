/** The error for a watch that starts at the compacted revision, on both engines. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { exitsWith, output } from "./commands/support.ts";
import { onBothEngines } from "./site.ts";

onBothEngines({
  async "a watch from the oldest readable revision explains that it must start after it"(site) {
    const kv = site.client();
    await kv.put("key", "1");
    const { revision } = await kv.put("key", "2");
    const next = await kv.put("key", "3");
    await output(site, `compact ${revision}`);
    // A server that has not applied the compaction yet would serve the watch. A read waits until it has.
    for (const server of site.engine.addresses) await site.client({ servers: [server] }).get("key");
    const { stderr } = await exitsWith(4, site, `watch key --from ${revision}`);
    assert.match(stderr, `is ${revision}; its own changes are gone, so a watch must start after it`);
    const changes = kv.watch({ key: "key", from: revision + 1 });
    assert.is((await changes.next()).value?.modRevision, next.revision);
    await changes.return();
  },
});

test.run();
