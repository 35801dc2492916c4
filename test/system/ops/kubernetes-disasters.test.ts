// test-budget-s: 60
// test-limit-ms: 400000

/** Disaster recovery with the command of ops/kubernetes.yaml. A shell function stands in for kubectl. */
import { copyFileSync, existsSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { commandsUnder } from "../../support/manual.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { FOUNDERS, type Platform, shell, testDisasters } from "./disasters.ts";
import { Pods, prepareHosts } from "./pods.ts";

class Kubernetes extends Pods implements Platform {
  async salvage(pod: number): Promise<string> {
    const cwd = scratchDirectory();
    const [commands] = commandsUnder("Recovering from a lost quorum in Kubernetes");
    await this.withKubectl(commands!.replaceAll("sundial-0", `sundial-${pod}`), cwd);
    return join(cwd, "survivor.sundial");
  }

  async restore(file: string): Promise<void> {
    const cwd = scratchDirectory();
    copyFileSync(file, join(cwd, "backup.sundial"));
    const replaced = join(this.volumeOf(0), "replaced");
    const kept = existsSync(replaced) ? readdirSync(replaced).length : 0;
    const [commands] = commandsUnder("Restoring a backup");
    assert.is(await this.withKubectl(commands!, cwd), "delete pod sundial-0 sundial-1 sundial-2\n");
    await this.stop("SIGTERM", ...this.running.keys());
    this.start(...FOUNDERS);
    await this.areVoters("1@0", "2@1", "3@2");
    assert.is(readdirSync(replaced).length, kept + 1, "a restore deletes no earlier data");
  }

  /** `kubectl exec` runs its command on the pod's volume. Any other kubectl command prints its arguments. */
  private withKubectl(commands: string, cwd: string): Promise<string> {
    const kubectl = `kubectl() {
      if [ "$1" != exec ]; then echo "$@"; return; fi
      while [ "$2" != -- ]; do shift; done
      local volume=${dirname(this.volumeOf(0))}/\${1#sundial-}/
      shift 2
      "\${@//\\/data\\//$volume}"
    }`;
    return shell(`${kubectl}\n${commands}`, cwd);
  }
}

testDisasters(enterNamespaces(), async () => new Kubernetes(await prepareHosts()));

test.run();
