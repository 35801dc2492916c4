/** `kv_server --dev -- COMMAND`. */
import { spawnSync } from "node:child_process";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_CLIENT, KV_SERVER, type RunningProgram, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

function dev(args: readonly string[], env: Record<string, string>): RunningProgram {
  return start([process.execPath, KV_SERVER, "--dev", ...args], { env });
}

function printedPid(program: RunningProgram): Promise<string> {
  return eventually("the command prints a pid", () => /pid (\d+)\n/.exec(program.stdout())?.[1]);
}

function isAlive(pid: string): boolean {
  return /^[^Z]/.test(spawnSync("ps", ["-o", "stat=", "-p", pid], { encoding: "utf8" }).stdout);
}

test("the command reaches the server whatever cluster the user has chosen, and nothing is left", async () => {
  const TMPDIR = scratchDirectory();
  const SUNDIAL_CONFIG = join(scratchDirectory(), "config.json");
  const contexts = { other: { server: "127.0.0.1:1", certs: "/no/such/certs" } };
  writeFileSync(SUNDIAL_CONFIG, JSON.stringify({ current: "other", contexts }));
  const chosen = {
    SUNDIAL_SERVERS: "127.0.0.1:1",
    SUNDIAL_CERTS: "/no/such/certs",
    SUNDIAL_CONTEXT: "other",
  };
  const script = `sleep 600 & echo pid $!; "$0" "$1" incr n 5 && exit 7`;
  const program = dev(["--", "sh", "-c", script, process.execPath, KV_CLIENT], {
    TMPDIR,
    SUNDIAL_CONFIG,
    ...chosen,
  });
  const { code, stdout, stderr } = await program.ended;
  assert.equal([code, stdout.split("\n")[1], stderr], [7, "5", ""]);
  assert.not.ok(isAlive(await printedPid(program)));
  assert.equal(readdirSync(TMPDIR), []);
});

test("a signal is passed on, and the server runs until the command has ended", async () => {
  const script = `trap '"$0" "$1" incr n; exit 9' TERM; echo pid $$; while :; do sleep 1; done`;
  const program = dev(["--", "sh", "-c", script, process.execPath, KV_CLIENT], {});
  await printedPid(program);
  program.process.kill("SIGTERM");
  const { code, stdout } = await program.ended;
  assert.equal([code, stdout.split("\n")[1]], [9, "1"]);
});

test("after SIGKILL, the command is killed and the data is deleted", async () => {
  const TMPDIR = scratchDirectory();
  const program = dev(["--", "sh", "-c", "echo pid $$; exec sleep 600"], { TMPDIR });
  const pid = await printedPid(program);
  assert.is(readdirSync(TMPDIR).length, 1);
  program.process.kill("SIGKILL");
  await eventually("nothing is left", () => (!isAlive(pid) && readdirSync(TMPDIR).length === 0) || undefined);
});

test("a missing command, and a flag that does not apply, are usage errors", async () => {
  const TMPDIR = scratchDirectory();
  for (const [args, message] of [
    [["true"], "--dev needs a command after --"],
    [["--data-dir=kept", "--", "true"], "--data-dir cannot be used with --dev"],
    [["--", "/no/such/command"], "cannot run /no/such/command"],
  ] as const) {
    const { code, stderr } = await dev(args, { TMPDIR }).ended;
    assert.is(code, 2);
    assert.match(stderr, message);
  }
  assert.equal(readdirSync(TMPDIR), []);
});

test.run();
