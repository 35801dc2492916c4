import { chmodSync, readdirSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import * as assert from "uvu/assert";
import { KV_CLIENT, run as runProgram } from "../../../support/child-programs.ts";
import { type CommandTests, contents, file } from "./support.ts";

export const EDIT: CommandTests = {
  async "edit writes what was typed, or keeps it when somebody else was faster"(site) {
    const kv = site.client();
    const edit = (script: string, ...options: string[]) => {
      const editor = file(`#!/bin/sh\n${script}\n`);
      chmodSync(editor, 0o755);
      const env = { VISUAL: editor, TMPDIR: dirname(editor), SUNDIAL_SERVERS: site.engine.addresses.join() };
      return runProgram([process.execPath, KV_CLIENT, "--timeout=60s", "edit", "e", ...options], {
        env,
      }).then((end) => ({
        ...end,
        left: readdirSync(dirname(editor)).length - 1,
      }));
    };
    await kv.put("e", "one", { ttlMs: 600_000 });
    assert.is((await edit(`echo >> "$1"`)).stdout, "not changed\n");
    assert.match((await edit(`echo typed > "$1.swp"; exit 1`)).stderr, /left files in/);
    const written = await edit(`echo ' two' >> "$1"`);
    assert.equal([written.stdout, written.left, await contents(kv, "e")], ["OK\n", 0, ["=one two"]]);
    assert.ok((await kv.entry("e"))!.lease);
    for (const trouble of [`'${process.execPath}' '${KV_CLIENT}' --timeout=60s put e other`, "exit 1"]) {
      const { code, stderr } = await edit(`echo mine > "$1"; ${trouble}`);
      assert.equal([code, await contents(kv, "e")], [1, ["=other"]]);
      assert.is(readFileSync(/what you typed is in (.*)/.exec(stderr)![1]!, "utf8"), "mine\n");
    }
    assert.is((await edit(`echo 5 > "$1"`, "--type=string")).stdout, "OK\n");
    assert.is(String((await kv.get(".sundial-types"))?.value), '{"e":"string"}');
    await kv.delete(".sundial-types");
  },
};
