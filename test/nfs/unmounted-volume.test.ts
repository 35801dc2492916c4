/** `nfsd-ts` and the mounts at or above its export, in a mount namespace of the test's own. */
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { suggestMountPoint } from "../../src/cli/nfsd-ts/mount-point.ts";
import { Mountstat3, MountV3Client } from "../../src/nfs/gen/mount.ts";
import { blockingFs, fromPromises } from "../../src/nfs/index.ts";
import { start } from "../support/child-programs.ts";
import { eventually } from "../support/eventually.ts";
import { enterNamespaces } from "../support/namespaces.ts";
import { testThatNeeds } from "../support/needs.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";
import { until } from "../support/until.ts";
import { NFSD } from "./exports.ts";
import { NfsCaller, statusOf, withNfs } from "./support.ts";

const LACK = enterNamespaces();
const PORT = 22_049;

/**
 * Creates a volume and its mount point, which both have the directory `exported`.
 * @param covered  a directory of the mount point that is a mount itself
 */
function createVolume(exported: string, covered?: string) {
  const volume = scratchDirectory();
  const point = scratchDirectory();
  for (const top of [volume, point]) mkdirSync(join(top, exported), { recursive: true });
  const lower = covered && join(point, covered);
  if (lower) execFileSync("mount", ["--bind", lower, lower]);
  return {
    unmountCovered: () => lower && execFileSync("umount", ["--lazy", lower]),
    path: join(point, exported),
    mount: () => execFileSync("mount", ["--bind", volume, point]),
    unmount: () => execFileSync("umount", ["--lazy", point]),
  };
}

for (const [exported, covered] of [["."], ["below"], [".", "."], ["below", "."], ["below", "below"]] as const)
  testThatNeeds(
    LACK,
    `the directory ${exported} of a volume over ${covered ? `a mount at ${covered}` : "no mount"} is served only while that is mounted`,
    async () => {
      const { path, mount, unmount, unmountCovered } = createVolume(exported, covered);
      const errors: unknown[] = [];
      mount();
      await withNfs(
        await fromPromises(blockingFs, path),
        { onError: (error) => errors.push(error) },
        async (as) => {
          const nfs = as(0);
          const root = await nfs.root();
          const file = await nfs.file(root, "kept", "text");
          for (const outages of [1, 2]) {
            unmount();
            assert.is(await statusOf(nfs.getattr(root)), "IO");
            assert.is(await statusOf(nfs.getattr(file)), "STALE");
            assert.is((await new MountV3Client(nfs.connection).mnt("/")).fhsStatus, Mountstat3.MNT3ERR_IO);
            assert.instance(await nfs.file(root, "lost").catch((error) => error), Error);
            assert.equal(readdirSync(path), []);
            assert.is(errors.length, outages);
            if (outages === 2) unmountCovered();
            mount();
            assert.equal(await nfs.names(root), ["kept"]);
            assert.is(await nfs.text(file), "text");
          }
        },
      ).finally(unmount);
    },
  );

testThatNeeds(LACK, "a restarted process waits for a volume that was mounted after the start", async () => {
  const { path, mount, unmount, unmountCovered } = createVolume(".", ".");
  const server = start([process.execPath, NFSD, path, "--writable", `--port=${PORT}`]);
  const untilReports = (count: number) =>
    until(() => server.stderr().match(/was unmounted/g)?.length === count, `report ${count} of the loss`);
  const nfs = new NfsCaller(PORT);
  try {
    await until(() => server.stderr().includes("to mount it"), "nfsd-ts serves");
    mount();
    const root = await nfs.root();
    await nfs.file(root, "kept");
    unmount();
    assert.is(await statusOf(nfs.getattr(root)), "IO");
    await untilReports(1);

    const child = Number(readFileSync(`/proc/${server.pid}/task/${server.pid}/children`, "utf8"));
    assert.ok(child > 0);
    process.kill(child, "SIGKILL");
    await untilReports(2);
    mount();
    await eventually("the volume is served again", () => nfs.at("kept"));
    unmount();
    unmountCovered();
  } finally {
    await nfs.connection.close();
    server.process.kill();
    await server.ended;
  }
});

test("the suggested mount point hides neither the export nor the link to it", async () => {
  for (const [given, resolved, mountPoint] of [
    ["/", "/", "/mnt"],
    ["/mnt2", "/mnt2", "/mnt"],
    ["/mnt", "/mnt", "/media/nfs"],
    ["/home/link", "/mnt/data", "/media/nfs"],
    ["/mnt/link", "/media/nfs/data", "/srv/nfs"],
  ] as const)
    assert.is(await suggestMountPoint([given, resolved]), mountPoint);
});

test.run();
