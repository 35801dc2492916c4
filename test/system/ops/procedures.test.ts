// test-budget-s: 45
// test-limit-ms: 300000

/**
 * The procedures of docs/operations/deployment.md, one after the other, with the one command of ops/kubernetes.yaml.
 */
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_SERVER, ROOT, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { MANIFEST, Pods, prepareHosts } from "./pods.ts";

const lack = enterNamespaces();
const backup = join(scratchDirectory(), "backup.sundial");
let pods: Pods;

testThatNeeds(
  lack,
  "the first start forms a cluster that passes its probes, and a restart finds it again",
  async () => {
    pods = new Pods(await prepareHosts());
    pods.start(0, 1, 2);
    await pods.areVoters("1@0", "2@1", "3@2");
    const paths = [...MANIFEST.matchAll(/httpGet: \{ path: (\S+),/g)].map(([, path]) => path!);
    assert.equal(await Promise.all(paths.map((path) => pods.probe(0, path))), [200, 200, 200]);
    await pods.kvClient("put", "key", "saved");
    await pods.kvClient("snapshot", "save", backup);
    const { stderr } = pods.running.get(1)!;
    assert.equal(await pods.stop("SIGTERM", 1), [0]);
    assert.is(
      stderr()
        .trimEnd()
        .split("\n")
        .map((line) => JSON.parse(line))
        .at(-1).server,
      2,
    );
    // A truncated backup is set aside, and the pod keeps its data.
    writeFileSync(join(pods.volumeOf(1), "restore.sundial"), readFileSync(backup).subarray(0, -1));
    pods.start(1);
    await pods.says(1, /back in the cluster/);
  },
);

testThatNeeds(lack, "the command of the CronJob saves a backup", async () => {
  const directory = scratchDirectory();
  const cronJob = readFileSync(join(ROOT, "ops/kubernetes-backup.yaml"), "utf8");
  const [, ...args] = /command:\n((?: +- .*\n)+)/.exec(cronJob)![1]!.match(/(?<=- ).*/g)!;
  const local = args
    .filter((arg) => arg !== "--certs=/certs")
    .map((arg) => arg.replace("/backups", directory));
  assert.match(await pods.kvClient(...local), `saved and verified ${directory}/backup-`);
});

testThatNeeds(
  lack,
  "a pod that lost its volume waits, alive and without a vote, until it is removed and added",
  async () => {
    await pods.stop("SIGKILL", 2);
    pods.loseVolume(2);
    pods.start(2);
    await pods.says(2, /waiting to be added.*member remove 3.*member add sundial-2.sundial:9001/);
    assert.equal([await pods.probe(2, "/livez"), await pods.probe(2, "/readyz")], [200, 503]);
    await pods.kvClient("member", "remove", "3");
    await pods.kvClient("member", "add", "sundial-2.sundial:9001");
    await pods.areVoters("1@0", "2@1", "4@2");
  },
);

testThatNeeds(
  lack,
  "the cluster grows to five, shrinks to three, and grows again over a volume that was left",
  async () => {
    pods.start(3, 4);
    await pods.says(4, /waiting to be added/);
    for (const pod of [3, 4]) await pods.kvClient("member", "add", `sundial-${pod}.sundial:9001`);
    await pods.areVoters("1@0", "2@1", "4@2", "5@3", "6@4");
    for (const [id, pod] of [
      ["6", 4],
      ["5", 3],
    ] as const) {
      await pods.kvClient("member", "remove", id);
      assert.is((await pods.running.get(pod)!.ended).code, 9);
    }
    pods.start(3);
    await pods.says(3, /waiting to be added/);
    await pods.kvClient("member", "add", "sundial-3.sundial:9001");
    await pods.areVoters("1@0", "2@1", "4@2", "7@3");
    await pods.kvClient("member", "remove", "7");
    await pods.running.get(3)!.ended;
  },
);

testThatNeeds(
  lack,
  "a backup is restored while the pods restart one by one, and the new cluster replaces a member",
  async () => {
    await pods.kvClient("put", "key", "later");
    for (const pod of [0, 1, 2]) copyFileSync(backup, join(pods.volumeOf(pod), "restore.sundial"));
    for (const pod of [0, 1, 2]) {
      await pods.stop("SIGTERM", pod);
      pods.start(pod);
      await pods.says(pod, /waiting|formed/);
    }
    await pods.areVoters("1@0", "2@1", "3@2");
    assert.is(await pods.kvClient("get", "key"), "saved\n");
    // Its command still names the backup.
    await pods.kvClient("member", "remove", "1");
    await pods.running.get(0)!.ended;
    await pods.kvClient("member", "add", "sundial-0.sundial:9001");
    pods.start(0);
    await pods.areVoters("2@1", "3@2", "4@0");
    await pods.stop("SIGTERM", 0);
    pods.start(0);
    await pods.says(0, /--restore has no effect.*back in the cluster/s);
  },
);

testThatNeeds(lack, "two pods that lost their volumes form no new cluster with the third", async () => {
  await pods.stop("SIGKILL", 1, 2);
  for (const pod of [1, 2]) pods.loseVolume(pod);
  pods.start(1, 2);
  for (const pod of [1, 2]) await pods.says(pod, /with another data directory/);
  assert.equal(await pods.stop("SIGTERM", 0, 1, 2), [0, 0, 0]);
});

testThatNeeds(
  lack,
  "a server whose own name is a loopback address says that nobody can reach it",
  async () => {
    const flags = [
      "--id=1",
      "--port=9001",
      "--host=sundial-0.sundial",
      "--insecure",
      `--data-dir=${scratchDirectory()}`,
    ];
    const server = start([process.execPath, KV_SERVER, ...flags]);
    const warning = /the loopback address 127.0.1.1 .* --host=0.0.0.0 --advertise=sundial-0.sundial:9001/;
    await eventually("it warns", () => warning.exec(server.stderr()) ?? undefined);
    server.process.kill("SIGKILL");
  },
);

test.run();
