// test-limit-ms: 400000
// test-budget-s: 35
/** The clients as their users get them: installed elsewhere, they run the programs of their manuals. */
import { cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../support/child-programs.ts";
import {
  GO_CLIENT,
  goCommand,
  lackOfGo,
  lackOfPython,
  lackOfPythonPackage,
  lackOfPythonTools,
  PYTHON,
  pythonCommand,
  succeed,
} from "../../support/languages.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { isInstalled } from "../../support/program.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const LACK_OF_GIT = isInstalled("git", ["--version"]) ? undefined : "git is missing";

const GO_TESTS = ["idioms_test.go", "recipes_test.go"].map((file) => join(ROOT, "test/system/clients", file));

const withServer = (use: (address: string) => Promise<unknown>): Promise<void> =>
  withCluster({ size: 1 }, async ({ addresses }) => void (await use(addresses[0]!)));

/** Runs the programs of a page against a new server, and compares what each prints with its arrows. */
function runsThePage(
  page: string,
  language: string,
  run: (program: string, env: Record<string, string>) => Promise<string>,
): Promise<void> {
  const text = readFileSync(join(ROOT, "docs", page), "utf8");
  const blocks = [...text.matchAll(new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\``, "gms"))];
  assert.ok(blocks.length > 0, `${page} has no program`);
  return withServer(async (address) => {
    for (const [, program = ""] of blocks) {
      const arrows = [...program.matchAll(/ → (.*\n)/g)].map(([, line]) => line).join("");
      assert.is(await run(program, { SUNDIAL_SERVERS: address }), arrows);
    }
  });
}

/** A git repository with nothing but `clients/`. */
async function repository(): Promise<string> {
  const cwd = scratchDirectory();
  cpSync(join(ROOT, "clients"), join(cwd, "clients"), { recursive: true });
  const git = [
    "git",
    "-c",
    "user.name=test",
    "-c",
    "user.email=test@localhost",
    "-c",
    "commit.gpgsign=false",
  ];
  for (const args of [["init"], ["add", "."], ["commit", "--no-verify", "-m", "clients"]])
    await succeed([...git, ...args], { cwd });
  return cwd;
}

testThatNeeds(
  lackOfPython() ?? lackOfPythonTools() ?? LACK_OF_GIT,
  "Python: a wheel that is built from a git URL has the version of the product, and runs the manual",
  async () => {
    const [wheels, site] = [scratchDirectory(), scratchDirectory()];
    const pip = [PYTHON, "-m", "pip", "--disable-pip-version-check", "--no-cache-dir"];
    const url = `git+file://${await repository()}#subdirectory=clients/python`;
    await succeed([...pip, "wheel", "--no-index", "--no-build-isolation", "--wheel-dir", wheels, url]);
    const { version } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
    const wheel = `sundial_kv-${version}-py3-none-any.whl`;
    assert.equal(readdirSync(wheels), [wheel]);
    await succeed([...pip, "install", "--no-index", "--target", site, join(wheels, wheel)]);
    // -S: without any other package.
    await runsThePage("guides/python.md", "python", (program, env) =>
      succeed([PYTHON, "-S", "-c", program], { cwd: site, env }),
    );
  },
);

testThatNeeds(lackOfGo(), "Go: a module elsewhere requires ours, and runs the manual", () => {
  const copy = scratchDirectory();
  cpSync(GO_CLIENT, copy, { recursive: true });
  return runsThePage("guides/go.md", "go", async (program, env) => {
    const cwd = scratchDirectory();
    writeFileSync(join(cwd, "main.go"), program);
    for (const args of [["init", "manual"], ["edit", "-replace", `sundial.example/kv=${copy}`], ["tidy"]])
      await succeed(["go", "mod", ...args], { cwd, env: { GOPROXY: "off" } });
    return succeed(await goCommand(".", cwd), { env });
  });
});

testThatNeeds(lackOfPython(), "Python: threads, asyncio, signals, fork and garbage collection", () =>
  withServer((address) =>
    succeed(pythonCommand("-m", "unittest"), {
      cwd: join(ROOT, "test/system/clients/python"),
      env: { SUNDIAL_SERVERS: address },
    }),
  ),
);

testThatNeeds(lackOfPythonPackage("pydantic"), "Python: settings fill a pydantic model", async () => {
  await succeed(pythonCommand("-m", "unittest", "pydantic_models"), {
    cwd: join(ROOT, "test/system/clients/python"),
  });
});

testThatNeeds(lackOfGo(), "Go: contexts, errors.Is and the common jobs", () =>
  withServer((address) =>
    withServer((otherCluster) =>
      succeed(["go", "test", "-count=1", "-vet=off", "-timeout=2m", ...GO_TESTS], {
        cwd: GO_CLIENT,
        env: { SUNDIAL_SERVERS: address, SUNDIAL_OTHER_CLUSTER: otherCluster },
      }),
    ),
  ),
);

testThatNeeds(lackOfGo(), "Go: the module's unit tests pass", async () => {
  await succeed(["go", "test", "-count=1", "-vet=off", "-timeout=2m", "./..."], { cwd: GO_CLIENT });
});

test.run();
