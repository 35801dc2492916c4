/**
 * Start-up is most of what a one-shot command costs, so what it loads is kept small. Times are not for tests to
 * judge; what is loaded is.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { processIo } from "../../../src/cli/kv-client/command-io.ts";
import { buildProgram } from "../../../src/cli/kv-client/program.ts";

const ROOT = join(dirname(fileURLToPath(import.meta.url)), "..", "..", "..");

interface Loaded {
  readonly files: Set<string>;
  readonly packages: Set<string>;
}

/** What Node loads with `file`, before any `import()`. */
function loadedWith(file: string, loaded: Loaded = { files: new Set(), packages: new Set() }): Loaded {
  if (loaded.files.has(file)) return loaded;
  loaded.files.add(file);
  const text = readFileSync(join(ROOT, file), "utf8");
  for (const [, target] of text.matchAll(/^(?:import|export) (?!type )[^;]*?from "([^"]+)";$/gm)) {
    if (!target!.startsWith(".")) loaded.packages.add(target!);
    else loadedWith(relative(ROOT, join(ROOT, dirname(file), target!)), loaded);
  }
  return loaded;
}

for (const command of ["get", "put"]) {
  const { files, packages } = loadedWith("src/cli/kv-client/program.ts");
  loadedWith(`src/cli/kv-client/commands/${command}.ts`, { files, packages });

  test(`kv_client ${command} loads the client, and nothing of servers, consensus or storage`, () => {
    const outside = [...files].filter(
      (file) =>
        !/^src\/(base|xdr|cli\/kv-client|kv\/client|kv\/platform\/liveness)\//.test(file) &&
        ![
          "src/cli/kv-client/program.ts",
          "src/cli/command-line.ts",
          "src/cli/exit-codes.ts",
          "src/cli/ignored-arguments.ts",
          "page/duration.js",
          "src/cli/policy.ts",
          "src/kv/protocol/access-condition.ts",
          "src/kv/protocol/arguments.ts",
          "src/kv/platform/certs/errors.ts",
          "src/kv/platform/deadline.ts",
          "src/kv/platform/process-clock.ts",
          "src/kv/platform/sleep.ts",
          "src/kv/platform/uri-name.ts",
          "src/kv/gen/kv.ts",
          "src/kv/protocol/model/latin1.ts",
          "src/kv/protocol/uri-users.ts",
          "src/kv/protocol/key-prefix.ts",
          "src/kv/protocol/lease.ts",
          "src/kv/protocol/feature-level.ts",
          "src/kv/protocol/frozen-texts.ts",
          "src/kv/protocol/transaction-rights.ts",
          "src/kv/protocol/argument-checks.ts",
          "src/kv/protocol/call-costs.ts",
          "src/kv/protocol/procedures.ts",
          "src/kv/protocol/refusal.ts",
          "src/kv/protocol/span-text.ts",
          "src/kv/protocol/transaction.ts",
        ].includes(file) &&
        !(file.startsWith("src/oncrpc/") && !/server|dispatch|listen|index|memory/.test(file)),
    );
    assert.equal(outside, []);
    assert.ok(files.size > 30 && [...files].every((file) => existsSync(join(ROOT, file))));
  });

  test(`kv_client ${command} loads no package but commander, and of Node what it cannot do without`, () => {
    // node:net itself loads node:stream and node:diagnostics_channel, and commander loads node:fs. node:tty is needed
    // to detect nohup.
    const needed = [
      "commander",
      "node:buffer",
      "node:diagnostics_channel",
      "node:fs",
      "node:net",
      "node:stream",
      "node:tty",
    ];
    assert.equal([...packages].sort(), needed);
  });

  test(`kv_client ${command} loads none of the other commands`, () => {
    const CLI = "src/cli/kv-client";
    const commands = [...files].filter((file) => file.startsWith(`${CLI}/commands/`));
    assert.equal(commands, [`${CLI}/commands/${command}.ts`]);
    for (const other of ["bench/load", "output/table", "output/pair-views", "output/failure-report"]) {
      assert.ok(existsSync(join(ROOT, CLI, `${other}.ts`)), `${other} has moved`);
      assert.not.ok(files.has(`${CLI}/${other}.ts`), other);
    }
  });
}

test("each command is defined in definitions/NAME.ts, and does its work in commands/NAME.ts", () => {
  const folder = join(ROOT, "src/cli/kv-client/definitions");
  const program = readFileSync(join(folder, "../program.ts"), "utf8");
  assert.equal(program.match(/\.command\("\w+"/g), ['.command("version"']);
  for (const file of readdirSync(folder).filter((name) => name !== "shared-options.ts")) {
    const loaded = readFileSync(join(folder, file), "utf8").match(/(?<=import\(")[^"]+/g) ?? [];
    assert.ok(loaded.length > 0, file);
    for (const path of loaded) assert.ok(path.startsWith(`../commands/${file.slice(0, -3)}`), path);
  }
});

test("a command line defines only its own command, unless it needs the others or names none", () => {
  const defined = (...words: string[]): string[] =>
    buildProgram({ io: processIo() }, undefined, words).commands.map((command) => command.name());
  const all = defined();
  assert.equal(defined("--context", "put", "-ojson", "--hex", "--timeout=1s", "get", "del"), [
    "get",
    "version",
  ]);
  for (const word of ["shell", "completion", "__complete", "help", "--help", "cat", "gte", "constructor"])
    assert.equal(defined(word, "get"), all, word);
  for (const name of all) assert.ok(defined(name).includes(name), name);
});

test.run();
