import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { loaderFlags } from "../../support/loader-flags.ts";

const PROGRAM = new URL("./cluster-program.ts", import.meta.url);

test("node:cluster workers never share a UDP socket for calls or broadcasts", () => {
  const output = execFileSync(process.execPath, [...loaderFlags(PROGRAM), fileURLToPath(PROGRAM)], {
    encoding: "utf8",
    timeout: 60_000,
  });
  assert.is(Number(output), 4);
});

test.run();
