/** The programs in a pipeline: they read standard input, and their output may be closed or fail. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT, run, start } from "../support/child-programs.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";

const commandOf = (name: string, ...args: string[]) => [process.execPath, join(ROOT, "bin", name), ...args];

function runRedirected(redirection: string, command: string[], cwd: string = scratchDirectory()) {
  return run(["sh", "-c", `exec "$@" ${redirection}`, "sh", ...command], { cwd });
}

test("rpcgen-ts reads the .x file from standard input", async () => {
  const directory = scratchDirectory();
  writeFileSync(join(directory, "input"), "struct point { int x; };\n");
  const { code, stdout, stderr } = await runRedirected("< input", commandOf("rpcgen-ts", "-"), directory);
  assert.is(code, 0, stderr);
  assert.match(stdout, /export interface Point\b/);
});

test("rpcjson-ts decodes with a piped .x file, escapes control characters, and numbers a bad record", async () => {
  const directory = scratchDirectory();
  writeFileSync(join(directory, "input"), "typedef string text<>;\n");
  // The first record holds U+007F and U+009B. The second has four bytes after its empty string.
  writeFileSync(join(directory, "text.hex"), "80000008 00000003 7fc29b00  80000008 00000000 00000000");
  const command = commandOf("rpcjson-ts", "decode", "-", "text", "text.hex", "--format=hex", "--records");
  const { code, stdout, stderr } = await runRedirected("< input", command, directory);
  assert.equal([code, stdout], [1, '"\\u007f\\u009b"\n']);
  assert.is(stderr, "rpcjson-ts: record 2: 4 bytes are left over, at byte 4; --lenient accepts that\n");
});

for (const name of ["rpcbind-ts", "rpcinfo-ts"])
  test(`${name} --help exits quietly if its reader has gone`, async () => {
    const program = start(commandOf(name, "--help"));
    program.process.stdout!.destroy();
    const { code, stderr } = await program.ended;
    assert.equal([code, stderr], [0, ""]);
  });

test("rpcjson-ts reports that it cannot write its output", async () => {
  const calc = join(ROOT, "examples", "calculator", "calc.x");
  const { code, stderr } = await runRedirected("1< /dev/null", commandOf("rpcjson-ts", "list", calc));
  assert.is(code, 2);
  assert.match(stderr, /^rpcjson-ts: cannot write to standard output: .+\n$/);
});

test.run();
