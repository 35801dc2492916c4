// test-budget-s: 30
// test-limit-ms: 400000
/**
 * Runs the README from its first command to its last in a new directory, and then the first program of each language's
 * guide. The commands name ports, so the test has its own network.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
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
import { Shell } from "../../support/shell.ts";
import { missingCPackages } from "../../support/stock-rpcgen.ts";

const lack = enterRpcbindNamespaces([]);

/** Of the commands that the README shows without what they print: what says that they are ready. */
const READY = { "npm start": "Ctrl-C stops all three.", kv_server: "listening on" };

const LANGUAGE_GUIDES = ["python.md", "go.md", "other-languages.md"];

function firstProgramOf(guide: string): string {
  const text = readFileSync(join(ROOT, "docs/guides", guide), "utf8");
  const section = text.split("\n## ").find((part) => part.startsWith("A first program\n"));
  assert.ok(section?.includes("```console"), `${guide} has no first program`);
  return section!;
}

/** A clone after `npm ci`, which is how these tests begin. */
function setUp(home: string) {
  const clone = join(home, "sundial");
  mkdirSync(clone);
  for (const name of ["bin", "dist", "node_modules", "idl", "examples", "clients", "man"])
    symlinkSync(join(ROOT, name), join(clone, name));
  const manifest = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  delete manifest.scripts.prepare;
  writeFileSync(join(clone, "package.json"), JSON.stringify(manifest));
  writeFileSync(join(home, "hosts"), "127.0.0.1 localhost\n127.0.0.11 db1\n127.0.0.12 db2\n127.0.0.13 db3\n");
  execFileSync("mount", ["--bind", join(home, "hosts"), "/etc/hosts"]);
  return clone;
}

/** Revisions are not always the next one, and times differ. */
const plain = (text: string) =>
  text
    .replace(/\t\d+\t/g, "\tREVISION\t")
    .replace(/^\d+\t\d{4}-\S+/gm, "REVISION\tTIME")
    .trimEnd();

async function type(shell: Shell, log: string, command: string, printed: string) {
  const isLasting = command.includes("until Ctrl-C");
  const output = () => readFileSync(log, "utf8");
  writeFileSync(log, "");
  if (isLasting) {
    await shell.run(`{ ${command}\n} >${log} 2>&1 &`);
    const ready = printed || Object.entries(READY).find(([start]) => command.startsWith(start))![1];
    await eventually(command, () => plain(output()).includes(plain(ready)) || undefined);
  } else if (command.endsWith(" &")) {
    await shell.run(`{ ${command}\n} >${log} 2>&1`);
    await eventually(command, () => output().includes(READY.kv_server) || undefined);
  } else {
    await shell.run(`{ ${command}\n} >${log}; echo $? >${log}.code`, 200_000);
    assert.is(readFileSync(`${log}.code`, "utf8"), "0\n", `${command}\n${output()}${shell.stderr}`);
    if (printed !== "") assert.is(plain(output()), plain(printed), command);
  }
}

testThatNeeds(
  lack ??
    lackOfGo() ??
    lackOfPython() ??
    lackOf([...missingCPackages(), ...["curl", "rpcinfo"].filter((name) => !isInstalled("which", [name]))]),
  "each command of the README prints what it says",
  async () => {
    const home = scratchDirectory();
    const shell = new Shell(setUp(home));
    await shell.run(
      `export PATH=${home}/bin:\${PATH#*:} npm_config_prefix=${home} npm_config_offline=true PYTHONDONTWRITEBYTECODE=1`,
    );
    let commands = 0;
    const pages = [readFileSync(join(ROOT, "README.md"), "utf8"), ...LANGUAGE_GUIDES.map(firstProgramOf)];
    const blocks = pages.join("\n").matchAll(/^```(\w*)\n(.*?)^```/gms);
    for (const [, language, text = ""] of blocks) {
      if (language !== "console") {
        const directory = (await shell.run("pwd")).trim();
        writeFileSync(join(directory, /^\S+ (\w+\.\w+)/.exec(text)![1]!), text);
        continue;
      }
      for (const step of text.split(/^\$ /m).slice(1)) {
        const [command = "", ...printed] = step.trimEnd().split("\n");
        if (/^npm (ci|test) /.test(command)) continue;
        await type(shell, join(home, `output-${++commands}`), command, printed.join("\n"));
      }
    }
    assert.ok(commands > 15);
    assert.is(await shell.run("command -v kv_server"), `${home}/bin/kv_server\n`);
  },
);

// The kernel ends the servers, with the namespace.
test.after(() => void setImmediate(() => process.exit()));

test.run();
