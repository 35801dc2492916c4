/**
 * The disasters of docs/operations/restore.md, one after the other on one cluster. Each is repaired by the commands
 * that the programs print and that docs/operations/deployment.md lists. Then every server is restarted, and must have
 * every write.
 */

import { join } from "node:path";
import * as assert from "uvu/assert";
import type { KvClient } from "../../../src/kv/index.ts";
import { run } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { moveLeader } from "../../support/move-leader.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { PATH, type Pods } from "./pods.ts";

export const FOUNDERS: readonly number[] = [0, 1, 2];

export interface Platform extends Pods {
  /** Creates a backup from a server's data directory, and returns its path. */
  salvage(pod: number): Promise<string>;
  /** Restores a backup on the three founders. */
  restore(file: string): Promise<void>;
}

export async function shell(script: string, cwd: string): Promise<string> {
  const { code, stdout, stderr } = await run(["bash", "-ec", script], { cwd, env: { PATH } });
  assert.is(code, 0, stderr);
  return stdout;
}

class Drill {
  readonly platform: Platform;
  private readonly acknowledged: string[] = [];

  constructor(platform: Platform) {
    this.platform = platform;
  }

  async using<T>(pods: readonly number[], use: (kv: KvClient) => Promise<T>): Promise<T> {
    const kv = this.platform.client(...pods);
    return use(kv).finally(() => kv.close());
  }

  /** Writes some keys through these servers. */
  write(pods: readonly number[]): Promise<void> {
    return this.using(pods, async (kv) => {
      for (let count = 0; count < 3; count++) {
        const key = `key/${this.acknowledged.length}`;
        await kv.put(key, key);
        this.acknowledged.push(key);
      }
    });
  }

  /** The servers lose their disks, and are started again automatically. */
  async loseDisks(...pods: readonly number[]): Promise<void> {
    const { platform } = this;
    await platform.stop("SIGKILL", ...pods.filter((pod) => platform.running.has(pod)));
    for (const pod of pods) platform.loseVolume(pod);
    platform.start(...pods);
    for (const pod of pods) await platform.says(pod, /listening/);
  }

  /** Runs the `member` commands that a waiting server logs. */
  async followLogOf(pod: number): Promise<void> {
    const { platform } = this;
    await platform.says(pod, /member add.*\n/);
    const [line] = /.*member add.*/.exec(platform.running.get(pod)!.stderr())!;
    for (const [command] of line.matchAll(/member (remove|add) [\w.:-]+/g))
      await platform.kvClient(...command.split(" "));
  }

  /** Recovers from the survivor that `status` names, once it sees the expected number of members. */
  async followStatus(members: string): Promise<void> {
    const { platform } = this;
    const advice = await eventually(`status counts ${members}`, async () => {
      const { stderr } = await platform.tryKvClient("status", "--check");
      return stderr.includes(members) ? stderr : undefined;
    });
    assert.match(advice, /--salvage.*--restore.*may lack acknowledged writes/);
    const [, pod] = /directory of server \d+ \(sundial-(\d)/.exec(advice)!;
    await platform.restore(await platform.salvage(Number(pod)));
  }

  async restartAndCheck(): Promise<void> {
    const { platform, acknowledged } = this;
    await platform.stop("SIGTERM", ...FOUNDERS);
    platform.start(...FOUNDERS);
    for (const pod of FOUNDERS) {
      await this.using([pod], async (kv) => {
        for (const key of acknowledged) assert.is((await kv.get(key))?.value.toString(), key);
        assert.is(await kv.count(), acknowledged.length);
      });
    }
  }

  /** Leaves server 0 stopped, with a long log of writes that were never committed. */
  async strandLeader(others: readonly number[]): Promise<void> {
    const { platform } = this;
    await this.using([0], async (kv) => {
      const lastIndex = async (): Promise<number> => {
        const [report] = await kv.status();
        return report!.up ? report!.status.lastIndex : 0;
      };
      await moveLeader(kv.cluster, 1);
      await kv.delete("absent");
      const before = await lastIndex();
      for (const pod of others) platform.running.get(pod)!.process.kill("SIGKILL");
      for (let count = 0; count < 40; count++) kv.put(`never/${count}`, "").catch(() => {});
      await eventually(
        "the leader has logged the writes",
        async () => (await lastIndex()) >= before + 40 || undefined,
      );
    });
    await platform.stop("SIGTERM", 0, ...others);
  }
}

export function testDisasters(
  lack: Parameters<typeof testThatNeeds>[0],
  create: () => Promise<Platform>,
): void {
  let drill: Drill;
  let platform: Platform;

  testThatNeeds(lack, "one disk is lost: the commands in the server's log replace the member", async () => {
    platform = await create();
    drill = new Drill(platform);
    platform.start(...FOUNDERS);
    await platform.areVoters("1@0", "2@1", "3@2");
    await drill.write(FOUNDERS);
    await drill.loseDisks(0);
    await drill.followLogOf(0);
    await platform.areVoters("2@1", "3@2", "4@0");
    await drill.restartAndCheck();
  });

  testThatNeeds(lack, "two disks are lost: status names the survivor among the empty servers", async () => {
    // With one server down, every acknowledged write is on the survivor's disk.
    await platform.stop("SIGTERM", 0);
    await drill.write([1, 2]);
    await drill.loseDisks(0, 1);
    await drill.followStatus("1 of 3");
    await drill.restartAndCheck();
  });

  testThatNeeds(
    lack,
    "three of five disks are lost: status prefers the newer log to the longer one",
    async () => {
      platform.start(3, 4);
      for (const pod of [3, 4]) await drill.followLogOf(pod);
      await platform.areVoters("1@0", "2@1", "3@2", "4@3", "5@4");
      await drill.strandLeader([1, 2, 3, 4]);
      platform.start(1, 2, 3);
      await drill.write([1, 2, 3]);
      await drill.loseDisks(1, 2, 4);
      await platform.stop("SIGTERM", 3);
      platform.start(0, 3);
      await drill.followStatus("2 of 5");
      await drill.restartAndCheck();
    },
  );

  testThatNeeds(lack, "all disks are lost: the backup is restored", async () => {
    const backup = join(scratchDirectory(), "backup.sundial");
    await drill.write(FOUNDERS);
    await platform.kvClient("snapshot", "save", backup);
    await drill.loseDisks(...FOUNDERS);
    await platform.restore(backup);
    await drill.restartAndCheck();
    await platform.stop("SIGKILL", ...FOUNDERS);
  });
}
