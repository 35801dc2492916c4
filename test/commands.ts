/** `npm run faults -- NAME` and `npm run system -- NAME`: starts one of the long tests, and passes it the other arguments. */
import { execFileSync } from "node:child_process";
import { ROOT } from "./support/child-programs.ts";

/** Node's arguments for each command. The first comment of its main file has its options and requirements. */
const COMMANDS: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>> = {
  faults: {
    ageing: ["test/faults/ageing/main.ts"],
    damage: ["test/faults/damage/main.ts"],
    extremes: ["test/faults/simulation/extremes/main.ts"],
    fuzz: ["test/faults/fuzz/main.ts"],
    "large-snapshot": ["test/faults/large-snapshot/main.ts"],
    "memory-limits": ["test/faults/memory/main.ts"],
    planted: ["test/faults/simulation/planted/main.ts"],
    simulate: ["test/faults/simulation/main.ts"],
    soak: [
      "--max-semi-space-size=4",
      "--expose-gc",
      "--import=./test/faults/soak/collect-garbage.mjs",
      "test/faults/soak/main.ts",
    ],
    torture: ["test/faults/torture/main.ts"],
  },
  system: {
    baseline: ["test/system/released/keep/main.ts"],
    "embedded-leaks": ["test/embedded/leaks.ts"],
    "etcd-versions": ["test/system/etcd-versions/main.ts"],
    installations: ["test/system/package/main.ts"],
    kubernetes: ["test/system/ops/kubernetes-main.ts"],
    machines: ["test/system/machines/main.ts"],
    "nfs-suites": ["test/nfs/kernel/main.ts"],
    "previous-release": ["test/run.ts", "system/compatibility/", "released/clients", "released/http"],
  },
};

const [group = "", name = "", ...args] = process.argv.slice(2);
const commands = new Map(Object.entries(COMMANDS[group] ?? {}));
const command = commands.get(name);
if (command === undefined) {
  console.error(
    `usage: npm run ${group} -- NAME [ARGUMENT…]\nNAME is one of: ${[...commands.keys()].join(", ")}`,
  );
  process.exit(2);
}
execFileSync("npm", ["run", "--silent", "build", "--", "--if-needed"], { cwd: ROOT, stdio: "inherit" });
// The command replaces this process, so that it receives signals itself.
process.execve!(process.execPath, [process.execPath, ...command, ...args], process.env);
