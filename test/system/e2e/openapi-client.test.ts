import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT, run } from "../../support/child-programs.ts";
import { startHttpCluster } from "../../support/http-cluster.ts";
import { PYTHON } from "../../support/languages.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { isInstalled } from "../../support/program.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const LACK = isInstalled(PYTHON, ["-c", "import openapi_python_client"])
  ? undefined
  : "openapi-python-client is missing: pip install -r .ci/requirements.txt";

testThatNeeds(
  LACK,
  "a client generated from openapi.yaml puts, gets, runs a transaction and takes a lock",
  async () => {
    const cwd = scratchDirectory();
    const python = async (...args: string[]): Promise<void> => {
      const { code, stderr } = await run([PYTHON, ...args], { cwd, env: { PYTHONPATH: cwd } });
      assert.is(code, 0, stderr);
    };
    // The generator has no decoder for YAML, which only the route for the description itself returns.
    writeFileSync(
      join(cwd, "config.yaml"),
      "post_hooks: []\ncontent_type_overrides: { application/yaml: text/plain }\n",
    );
    const flags = ["--meta=none", "--config=config.yaml", "--output-path=generated", "--fail-on-warning"];
    await python(
      "-m",
      "openapi_python_client",
      "generate",
      `--path=${join(ROOT, "idl", "openapi.yaml")}`,
      ...flags,
    );
    const { cluster, ports } = await startHttpCluster(1);
    try {
      await python(
        join(ROOT, "test", "system", "e2e", "openapi-client.py"),
        `http://127.0.0.1:${ports[0]}/v1`,
      );
    } finally {
      await cluster.stop();
    }
  },
);

test.run();
