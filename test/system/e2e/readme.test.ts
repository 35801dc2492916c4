// test-budget-s: 60
// test-limit-ms: 800000
/**
 * Types the README from its first command to its last into an interactive bash and zsh, and then the tour and the first
 * program of each language's guide. The commands name ports, so the test has its own network.
 */
import { execFileSync, spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { lackOfGo, lackOfPython } from "../../support/languages.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { isInstalled } from "../../support/program.ts";
import { enterRpcbindNamespaces } from "../../support/rpcbind-programs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { INTERACTIVE_SHELLS, Shell } from "../../support/shell.ts";
import { LASTING_COMMAND, shellBlocks } from "../../support/shell-blocks.ts";
import { missingCPackages } from "../../support/stock-rpcgen.ts";
import { variants } from "../../support/variants.ts";

const LACK =
  enterRpcbindNamespaces([]) ??
  lackOfGo() ??
  lackOfPython() ??
  lackOf([
    ...missingCPackages(),
    ...["curl", "rpcinfo", "zsh"].filter((name) => !isInstalled("which", [name])),
  ]);

const HOME = scratchDirectory();
const CLONE = join(HOME, "sundial");
const LANGUAGE_GUIDES = ["python.md", "go.md", "other-languages.md"];

function firstProgramOf(guide: string): string {
  const text = readFileSync(join(ROOT, "docs/guides", guide), "utf8");
  const section = text.split("\n## ").find((part) => part.startsWith("A first program\n"));
  assert.ok(section?.includes("```sh"), `${guide} has no first program`);
  return section!;
}

/** Makes a clone as `npm ci` leaves it. What a build would write to is copied, so that the repository is safe. */
function setUp(): void {
  mkdirSync(CLONE);
  const manifests = readdirSync(ROOT).filter((name) => name.endsWith(".json"));
  execFileSync("cp", ["-pR", "kv_server", "kv_client", "bin", "dist", "man", "tools", ...manifests, CLONE], {
    cwd: ROOT,
  });
  for (const name of ["src", "node_modules", "idl", "examples", "clients", "page"])
    symlinkSync(join(ROOT, name), join(CLONE, name));
  writeFileSync(join(HOME, "hosts"), "127.0.0.1 localhost\n127.0.0.11 db1\n127.0.0.12 db2\n127.0.0.13 db3\n");
  execFileSync("mount", ["--bind", join(HOME, "hosts"), "/etc/hosts"]);
}

/** Revisions are not always the next one, and times differ. */
function plain(text: string): string {
  return text
    .replace(/\t\d+\t/g, "\tREVISION\t")
    .replace(/^\d+\t\d{4}-\S+/gm, "REVISION\tTIME")
    .trimEnd();
}

/** Runs a command that ends by itself, and returns its output. */
async function runToEnd(shell: Shell, command: string): Promise<string> {
  const output = await shell.run(`${command}\ncode=$?`, 200_000);
  assert.is(await shell.run("echo $code"), "0\n", `${command}\n${output}${shell.stderr}`);
  return output;
}

/** Starts a command line that has an `&`. Returns a function that waits for a text in its output. */
async function begin(shell: Shell, command: string): Promise<(text: string) => Promise<true>> {
  const log = join(scratchDirectory(), "output");
  await shell.run(`{ ${command}\n} >${log} 2>&1 </dev/null`);
  return (text) =>
    eventually(command, () => {
      assert.match(plain(readFileSync(log, "utf8")), plain(text));
      return true;
    });
}

/** Runs a command that has a terminal to itself in the README. The command for db1 also runs for db2 and db3. */
async function leaveRunning(shell: Shell, command: string, expected: string | undefined): Promise<void> {
  if (!command.includes("--host=db1")) {
    const prints = await begin(shell, `${command} &`);
    await prints(expected ?? "Ctrl-C stops all three.");
    return;
  }
  const servers = [];
  for (const id of [1, 2, 3])
    servers.push(await begin(shell, `${command.replace(/(?<=--id=|--host=db|certs\/db)1/g, String(id))} &`));
  for (const prints of servers) await prints(" in term ");
}

async function typeBlock(shell: Shell, block: string, expected: string | undefined): Promise<void> {
  const commands = block.trimEnd().split("\n");
  if (LASTING_COMMAND.test(commands[0]!)) return leaveRunning(shell, commands[0]!, expected);
  let output = "";
  for (const command of commands) {
    if (command.includes(" & ")) {
      const prints = await begin(shell, command);
      await prints("listening on");
    } else output += await runToEnd(shell, command);
  }
  if (expected !== undefined) assert.is(plain(output), plain(expected), block);
}

/** An `sh` block holds commands, and a `text` block after it holds their output. Any other block is a file. */
async function followPages(shell: Shell, guides: readonly string[]): Promise<void> {
  const pages = [
    readFileSync(join(ROOT, "README.md"), "utf8"),
    readFileSync(join(ROOT, "docs/guides/tour.md"), "utf8"),
    ...guides.map(firstProgramOf),
  ];
  const blocks = [...pages.join("\n").matchAll(/^```(\w*)\n(.*?)^```/gms)];
  const [install, quickTests, ...steps] = blocks.map(([, language, text]) => ({ language, text: text! }));
  assert.equal([install!.text, quickTests!.text], ["npm ci && npm start\n", "npm test\n"]);
  assert.ok(steps.length > 20);
  for (const [index, { language, text }] of steps.entries()) {
    const next = steps[index + 1];
    if (language === "sh") await typeBlock(shell, text, next?.language === "text" ? next.text : undefined);
    else if (language !== "text") {
      const directory = (await shell.run("pwd")).trim();
      writeFileSync(join(directory, /^\S+ (\w+\.\w+)/.exec(text)![1]!), text);
    }
  }
}

/** Kills the shell and all that it has started, and removes what the README has created. */
async function cleanUp(shellPid: number): Promise<void> {
  process.kill(-shellPid, "SIGKILL");
  const listeners = (): string => execFileSync("ss", ["-Hltn"], { encoding: "utf8" });
  await eventually("the servers have ended", () => listeners() === "" || undefined);
  for (const path of [join(CLONE, "kv_data"), join(HOME, "hello")])
    rmSync(path, { recursive: true, force: true });
}

test.before(() => {
  if (LACK === undefined) setUp();
});

for (const [name, command] of variants(Object.entries(INTERACTIVE_SHELLS))) {
  testThatNeeds(
    LACK,
    `in ${name}, each command of the README prints what it says, and none rebuilds`,
    async () => {
      const builtMs = statSync(join(CLONE, "dist/.stamp")).mtimeMs;
      const shell = new Shell(CLONE, command);
      const pid = Number(await shell.run("echo $$"));
      assert.ok(pid > 1);
      try {
        // Without job control, all commands stay in the shell's process group. zsh would lower the servers' priority.
        await shell.run(name === "zsh" ? "unsetopt monitor bgnice" : "set +m");
        await shell.run(`export PATH="\${PATH#*:}" npm_config_prefix=${HOME}/global`);
        await shell.run("export npm_config_offline=true PYTHONDONTWRITEBYTECODE=1");
        // The guides compile Go and C, so they run in only one shell.
        await followPages(shell, name === "zsh" ? LANGUAGE_GUIDES : []);
        assert.is(await shell.run("command -v kv_server"), `${CLONE}/bin/kv_server\n`);
        assert.is(statSync(join(CLONE, "dist/.stamp")).mtimeMs, builtMs);
        assert.not.ok(existsSync(join(HOME, "global")), "a global installation would need root");
      } finally {
        await cleanUp(pid);
      }
    },
  );
}

for (const name of Object.keys(INTERACTIVE_SHELLS)) {
  testThatNeeds(LACK, `${name} parses every shell block of the documentation`, () => {
    for (const { path, commands } of shellBlocks()) {
      const { status, stderr } = spawnSync(name, ["-f", "-n"], { input: commands, encoding: "utf8" });
      assert.is(status, 0, `${path}: ${stderr}${commands}`);
    }
  });
}

test.run();
