import { test } from "uvu";
import * as assert from "uvu/assert";
import { LeasedKey } from "../../../src/kv/client/recipes/leased-key.ts";
import { withLocalServer } from "../../support/local-server.ts";
import { runKvClient } from "../../support/run-kv-client.ts";

/** Ends the command with a signal that `put` passes on, and that nothing else in this process listens for. */
function stop(): void {
  process.emit("SIGUSR2", "SIGUSR2");
}

test("ttl distinguishes an expiring key, a permanent key and a missing key", () =>
  withLocalServer(async (server) => {
    await runKvClient(server, ["put", "expiring", "1", "--ttl=1h"]);
    await server.kv.put("permanent", "1");
    assert.match((await runKvClient(server, ["ttl", "expiring"])).stdout, /^\d/);
    assert.is((await runKvClient(server, ["ttl", "permanent"])).stdout, "none\n");
    assert.is((await runKvClient(server, ["ttl", "missing"])).exitCode, 1);
  }));

test("put rejects an empty command, and warns about an argument that may not have been UTF-8", () =>
  withLocalServer(async (server) => {
    const put = (...command: string[]) =>
      runKvClient(server, ["put", "k", "1", "--ttl=1h", "--", ...command]);
    assert.is((await put("")).exitCode, 2);
    const { exitCode, stderr } = await put("true", "caf\ufffd");
    assert.is(exitCode, 0);
    assert.match(stderr, "UTF-8");
  }));

for (const other of [undefined, "theirs"])
  test(`after its lease ends, put with a command ${other ? "keeps another client's value" : "writes the key again"}`, () =>
    withLocalServer(async (server) => {
      const { renewUntilGone } = LeasedKey.prototype;
      LeasedKey.prototype.renewUntilGone = async function () {
        LeasedKey.prototype.renewUntilGone = renewUntilGone;
        if (other) await server.kv.put("k", other);
        await server.kv.leases.revoke(this.lease!);
      };
      const read = async (): Promise<string | undefined> => (await server.kv.get("k"))?.value.toString();
      let whileRunning: string | undefined;
      const write = async (note: string | Uint8Array): Promise<void> => {
        if (!String(note).includes("again")) return;
        whileRunning = await read();
        stop();
      };
      await runKvClient(server, ["put", "k", "mine", "--ttl=1h", "--", "sleep", "600"], {
        stderr: { isTerminal: false, write },
      });
      assert.is(whileRunning, other ?? "mine");
      assert.is(await read(), other);
    }));

test("if its key expires in a full store, put keeps the command running and waits for space", () =>
  withLocalServer(async (server) => {
    const { kv } = server;
    const { renewUntilGone } = LeasedKey.prototype;
    LeasedKey.prototype.renewUntilGone = async function () {
      LeasedKey.prototype.renewUntilGone = renewUntilGone;
      await kv.put("large", "x".repeat(1_000));
      await kv.changeSettings({ quotaBytes: 100 });
      await kv.leases.revoke(this.lease!);
    };
    const values: (string | undefined)[] = [];
    const write = async (note: string | Uint8Array): Promise<void> => {
      values.push((await kv.get("k"))?.value.toString());
      if (String(note).includes("when there is space")) await kv.delete("large");
      else stop();
    };
    await runKvClient(server, ["put", "k", "mine", "--ttl=1h", "--", "sleep", "600"], {
      stderr: { isTerminal: false, write },
    });
    assert.equal(values, [undefined, "mine"]);
  }));

test.run();
