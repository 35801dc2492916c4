/** Runs small applications that embed servers, each in its own process and with its own temporary directory. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { ROOT, type RunningProgram, start } from "../support/child-programs.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";

const IMPORTS = `
  import assert from "node:assert/strict";
  import fs from "node:fs";
  import { startCluster, startServer } from ${JSON.stringify(join(ROOT, "dist", "server", "index.js"))};
`;

export function startApplication(source: string, temporaryDirectory: string): RunningProgram {
  const command = [process.execPath, "--expose-gc", "--input-type=module", "--eval", IMPORTS + source];
  return start(command, { cwd: scratchDirectory(), env: { TMPDIR: temporaryDirectory } });
}

/** Checks that the application exits by itself, prints no errors and leaves no temporary files. Returns its output. */
export async function runApplication(source: string): Promise<string> {
  const temporaryDirectory = scratchDirectory();
  const { code, stdout, stderr } = await startApplication(source, temporaryDirectory).ended;
  assert.is(stderr, "");
  assert.is(code, 0);
  assert.equal(readdirSync(temporaryDirectory), []);
  return stdout;
}

export interface CycleSample {
  readonly descriptors: number;
  /** The JavaScript heap and external buffers, after garbage collection. */
  readonly memoryBytes: number;
}

/** Starts, uses and closes clusters, and checks that no process, descriptor, file or server object remains. */
export async function runCycles(cycles: number, size: number): Promise<CycleSample[]> {
  const output = await runApplication(`
    async function cycle() {
      const cluster = await startCluster({ size: ${size} });
      const pids = cluster.servers.map((server) => server.pid);
      await cluster.client({ timeoutMs: 60_000 }).put("a", "b");
      await cluster.close();
      for (const pid of pids) assert.throws(() => process.kill(pid, 0), { code: "ESRCH" });
      return new WeakRef(cluster.servers[0]);
    }
    const samples = [];
    while (samples.length < ${cycles}) {
      const server = await cycle();
      for (let turn = 0; turn < 100 && server.deref() !== undefined; turn++) {
        await new Promise(setImmediate);
        gc();
      }
      assert.equal(server.deref(), undefined);
      const { heapUsed, external } = process.memoryUsage();
      samples.push({ descriptors: fs.readdirSync("/dev/fd").length, memoryBytes: heapUsed + external });
    }
    console.log(JSON.stringify(samples));
  `);
  const samples: CycleSample[] = JSON.parse(output);
  for (const { descriptors } of samples) assert.is(descriptors, samples[0]!.descriptors);
  return samples;
}
