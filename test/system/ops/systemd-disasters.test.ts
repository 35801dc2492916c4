// test-budget-s: 60
// test-limit-ms: 400000

/**
 * Disaster recovery with the command of ops/sundial.service and the flags of docs/operations/deployment.md. The test
 * stands in for systemd.
 */
import { copyFileSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../support/child-programs.ts";
import { commandsUnder } from "../../support/manual.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { FOUNDERS, type Platform, shell, testDisasters } from "./disasters.ts";
import { hostOf, Pods, prepareHosts } from "./pods.ts";

const EXEC_START = /^ExecStart=(.*)$/m.exec(readFileSync(join(ROOT, "ops/sundial.service"), "utf8"))![1]!;
const FLAGS = /'(FLAGS=.*)'/.exec(commandsUnder("systemd")[0]!)![1]!;
const [VARIABLE, SALVAGE, RESTORE, CLEAN_UP] = commandsUnder("Recovering from a lost quorum with systemd");

class Systemd extends Pods implements Platform {
  async salvage(machine: number): Promise<string> {
    const cwd = scratchDirectory();
    await this.runOn(machine, SALVAGE!, cwd);
    return join(cwd, "survivor.sundial");
  }

  async restore(file: string): Promise<void> {
    const cwd = scratchDirectory();
    await this.stop("SIGTERM", ...this.running.keys());
    copyFileSync(file, join(cwd, "restore.sundial"));
    for (const machine of FOUNDERS) {
      assert.is(await this.runOn(machine, RESTORE!, cwd), "start sundial\n");
      this.start(machine);
    }
    await this.areVoters("1@0", "2@1", "3@2");
    for (const machine of FOUNDERS) await this.runOn(machine, CLEAN_UP!, cwd);
  }

  protected override commandOf(machine: number): string {
    return `STATE_DIRECTORY=${this.volumeOf(machine)}; . ${this.environmentFile(machine)}; exec ${EXEC_START}`;
  }

  /** Returns the path of a machine's server.env, and creates the file at the first call. */
  private environmentFile(machine: number): string {
    const path = `${this.volumeOf(machine)}.env`;
    const flags = FLAGS.replace("--advertise=db1", `--advertise=db${machine + 1}`)
      .replace(/db(\d)/g, (_, number) => `sundial-${number - 1}.sundial`)
      .replace("/etc/sundial/certs", join(this.certs, "sundial-0.sundial"))
      .replaceAll("0.0.0.0", hostOf(machine));
    // Quote the flags and omit the final newline, as an operator's editor might.
    if (!existsSync(path)) writeFileSync(path, `${flags.replace("=", '="')}"`);
    return path;
  }

  /** `systemctl` only prints its arguments. */
  private runOn(machine: number, commands: string, cwd: string): Promise<string> {
    const script = `${VARIABLE}${commands}`
      .replaceAll("/var/lib/sundial", this.volumeOf(machine))
      .replaceAll("/etc/sundial/server.env", this.environmentFile(machine))
      .replace("chown -R sundial", `chown -R ${process.getuid!()}`);
    return shell(`systemctl() { echo "$@"; }\n${script}`, cwd);
  }
}

testDisasters(enterNamespaces(), async () => new Systemd(await prepareHosts()));

test.run();
