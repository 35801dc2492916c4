import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT, run } from "../../support/child-programs.ts";
import { withLocalServer } from "../../support/local-server.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { LASTING_COMMAND } from "../../support/shell-blocks.ts";

/** Matches a block of commands, and the block with their output if it follows at once. */
const STEP = /^```sh\n(.*?)^```\n(?:\n```text\n(.*?)^```$)?/gms;
/** A loaded machine can need more than the default timeout. */
const PATIENT_CLIENT = 'kv_client() { command kv_client --timeout=60s "$@"; }';

test("the guide's commands, except the watches, work in order and print what it shows", () =>
  withLocalServer(async ({ addresses }) => {
    const cwd = scratchDirectory();
    const env = {
      PATH: `${join(ROOT, "bin")}:${process.env["PATH"]}`,
      SUNDIAL_SERVERS: addresses.join(),
      SUNDIAL_CONFIG: join(cwd, "contexts.json"),
    };
    const guide = readFileSync(join(ROOT, "docs/guides/command-line.md"), "utf8");
    const steps = [...guide.replace(/localhost:9001\S*/g, addresses.join()).matchAll(STEP)];
    assert.ok(steps.length > 5);
    for (const [, commands, output] of steps) {
      if (LASTING_COMMAND.test(commands!)) continue;
      const { code, stdout, stderr } = await run(["bash", "-ec", `${PATIENT_CLIENT}\n${commands}`], {
        cwd,
        env,
      });
      assert.is(code, 0, commands + stderr);
      if (output !== undefined) assert.is(stdout, output);
    }
    assert.is(JSON.parse(readFileSync(env.SUNDIAL_CONFIG, "utf8")).current, undefined);
  }));

test.run();
