/** The example programs of the README and the tour, for a project that has installed one of the packages. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { ROOT } from "../../support/child-programs.ts";
import { freePorts } from "../../support/free-ports.ts";
import { withCluster } from "../../support/real-cluster.ts";

/** Runs a TypeScript file of the project, and returns its standard output. */
export type RunScript = (file: string) => Promise<string>;

const PAGES = ["README.md", "docs/guides/tour.md"].map((page) => readFileSync(join(ROOT, page), "utf8"));

export const STORE_OUTPUTS: Readonly<Record<string, string>> = {
  "hello.mts": "Hello from TypeScript\n",
  "jobs.mts": "web/1 is at 10.0.0.7:80\nann has 70\nbob has 130\n",
};

/** Returns the code block whose first line is a comment with this file name. */
export function example(file: string, packageName: string): string {
  const [code] = new RegExp(`^/[/*] ${file}\\b.*?(?=\`{3})`, "ms").exec(PAGES.join("\n"))!;
  return code.replaceAll("sundial-kv", packageName);
}

export async function checkToolkitExample(
  project: string,
  packageName: string,
  rpcgen: (...args: string[]) => Promise<unknown>,
  runScript: RunScript,
): Promise<void> {
  const [port] = await freePorts(1);
  writeFileSync(join(project, "calc.x"), example("calc.x", packageName));
  writeFileSync(
    join(project, "add.mts"),
    example("add.mts", packageName).replaceAll("port: 7000", `port: ${port}`),
  );
  await rpcgen("calc.x", "-o", "calc.mts");
  assert.is(await runScript("add.mts"), "42\n");
}

export function checkStoreExamples(
  project: string,
  packageName: string,
  runScript: RunScript,
): Promise<void> {
  return withCluster({ size: 1 }, async ({ addresses }) => {
    for (const [file, output] of Object.entries(STORE_OUTPUTS)) {
      const servers = `servers: ${JSON.stringify(addresses)}`;
      writeFileSync(
        join(project, file),
        example(file, packageName).replace("new KvClient()", `new KvClient({ ${servers} })`),
      );
      assert.is(await runScript(file), output);
    }
  });
}

/** A program that starts servers through `sundial-kv/server`, and prints "b". */
export const EMBEDDED_PROGRAM: string = `
  import { startCluster } from "sundial-kv/server";
  const cluster = await startCluster();
  const kv = cluster.client();
  await kv.put("a", "b");
  console.log(String((await kv.get("a")).value));
  await cluster.close();
`;
