/** Whom `nfsd-ts` admits, and how it stops. The clients have addresses in a network namespace of the test's own. */
import { execFileSync } from "node:child_process";
import { chmodSync, promises, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MountV3Client } from "../../src/nfs/gen/mount.ts";
import { fromPromises, serveNfs } from "../../src/nfs/index.ts";
import { authSys, type LocalEnd, RpcClient, tcpTransport } from "../../src/oncrpc/index.ts";
import { NFSD } from "../nfs/exports.ts";
import { NfsCaller } from "../nfs/support.ts";
import { type RunningProgram, start } from "../support/child-programs.ts";
import { enterNamespaces } from "../support/namespaces.ts";
import { testThatNeeds } from "../support/needs.ts";
import { lackOfOtherUser } from "../support/other-user.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";
import { until } from "../support/until.ts";

const lack = enterNamespaces() ?? lackOfOtherUser();

const PORT = 22_049;
const directory = scratchDirectory();
let server: RunningProgram;

const untilSaid = (text: RegExp) => until(() => text.test(server.stderr()), `nfsd-ts says ${text}`);

test.before(async () => {
  if (lack !== undefined) return;
  execFileSync("ip", ["address", "add", "10.0.0.1/16", "dev", "lo"]);
  chmodSync(directory, 0o777);
  server = start([
    ...[process.execPath, NFSD, directory, "--host=0.0.0.0", `--port=${PORT}`],
    ...["--allow=10.0.1.0/24", "--allow=fd00::/8", "--allow=10.0.2.7"],
    ...["--writable", "--local-locks", "--squash=all", "--anonymous=1234:5678"],
  ]);
  // The server must keep running without a reader, as in `nfsd-ts dist | true`.
  server.process.stdout!.destroy();
  await untilSaid(/to mount it/);
});

async function mountFrom(local: LocalEnd, port: number = PORT): Promise<string> {
  const transport = tcpTransport({ host: "10.0.0.1", port }, local);
  const rpc = new RpcClient(transport, { credential: authSys(), timeoutMs: 60_000 });
  return new MountV3Client(rpc)
    .mnt("/")
    .then((result) => ("mountinfo" in result ? "mounted" : "failed"), String)
    .finally(() => rpc.close());
}

testThatNeeds(
  lack,
  "--allow admits reserved ports of the listed networks, and explains refusals",
  async () => {
    for (const localAddress of ["10.0.1.9", "10.0.2.7"])
      assert.is(await mountFrom({ localAddress, reservedPort: true }), "mounted");
    assert.match(await mountFrom({ localAddress: "10.0.2.8", reservedPort: true }), "AUTH_TOOWEAK");
    await untilSaid(/refused 10\.0\.2\.8:\d+: its address is not in --allow/);
    assert.match(await mountFrom({ localAddress: "10.0.1.9" }), "AUTH_TOOWEAK");
    await untilSaid(/refused 10\.0\.1\.9:\d+: its port is not below 1024; see --insecure/);
  },
);

testThatNeeds(lack, "the files of a squashed caller belong to the --anonymous user", async () => {
  const nfs = new NfsCaller(PORT);
  await nfs.file(await nfs.root(), "new").finally(() => nfs.connection.close());
  const { uid, gid } = statSync(join(directory, "new"));
  assert.equal([uid, gid], [1234, 5678]);
});

for (const [flags, remoteUid] of [
  [[], 65_534],
  [["--anonymous=77:77"], 77],
  [["--squash=none"], 0],
] as const)
  testThatNeeds(
    lack,
    `with [${flags}], a remote root is user ${remoteUid}, and the local root stays root`,
    async () => {
      const share = scratchDirectory();
      chmodSync(share, 0o777);
      const other = start([
        ...[process.execPath, NFSD, share, "--host=0.0.0.0", `--port=${PORT + 1}`, "--writable"],
        ...["--allow=10.0.0.1", "--insecure", ...flags],
      ]);
      try {
        await until(() => other.stderr().includes("to mount it"), "nfsd-ts listens");
        const owners: number[] = [];
        for (const [host, uid] of [
          ["10.0.0.1", 0],
          ["10.0.0.1", 1000],
          ["127.0.0.1", 0],
        ] as const) {
          const nfs = new NfsCaller(PORT + 1, uid, host);
          const name = `${host}-${uid}`;
          await nfs.file(await nfs.root(), name).finally(() => nfs.connection.close());
          owners.push(statSync(join(share, name)).uid);
        }
        assert.equal(owners, [remoteUid, 1000, 0]);
      } finally {
        other.process.kill();
        await other.ended;
      }
    },
  );

testThatNeeds(lack, "a writable export for several machines starts only with --local-locks", async () => {
  for (const [flags, starts] of [
    ["--host=10.0.0.1 -w --allow=10.0.1.0/24", false],
    ["--host=10.0.0.1 -w --allow=10.0.1.1 --allow=fd00::1", false],
    ["--host=10.0.0.1 -w --allow=127.0.0.0/1", false],
    ["--host=10.0.0.1 -w --allow=10.0.1.1 --allow=10.0.1.1/32 --allow=127.0.0.0/8 --allow=::1", true],
    ["--host=10.0.0.1 --allow=10.0.1.0/24", true],
    ["-w --allow=0.0.0.0/0", true],
  ] as const) {
    const other = start([process.execPath, NFSD, directory, "--port=0", ...flags.split(" ")]);
    await until(() => /to mount it|--local-locks/.test(other.stderr()), "nfsd-ts starts or refuses");
    if (starts) other.process.kill();
    const { code, stderr } = await other.ended;
    assert.is(/--local-locks/.test(stderr) && code === 2, !starts, flags);
  }
});

testThatNeeds(
  lack,
  "with admit, a writable export serves a second machine only with localLocks",
  async () => {
    for (const [readOnly, localLocks, servesSecond] of [
      [false, false, false],
      [false, true, true],
      [true, false, true],
    ] as const) {
      const errors: unknown[] = [];
      await using library = await serveNfs(await fromPromises(promises, directory, { readOnly }), {
        host: "0.0.0.0",
        admit: () => true,
        localLocks,
        onError: (error) => errors.push(error),
      });
      const outcomes: boolean[] = [];
      for (const localAddress of ["127.0.0.1", "10.0.1.1", "10.0.1.2", "10.0.1.1"])
        outcomes.push((await mountFrom({ localAddress }, library.port)) === "mounted");
      assert.equal(outcomes, [true, true, servesSecond, true]);
      assert.is(/refused 10.0.1.2: .* localLocks/.test(String(errors)), !servesSecond);
    }
  },
);

// This test ends the server, so it must be the last.
testThatNeeds(lack, "a second signal ends a server that cannot finish its calls", async () => {
  const { pid, process: program } = server;
  const child = Number(readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8"));
  assert.ok(child > 0);
  process.kill(child, "SIGSTOP");
  try {
    program.kill("SIGINT");
    program.kill("SIGTERM");
    await until(() => program.exitCode !== null, "nfsd-ts exits");
    assert.is(program.exitCode, 0);
  } finally {
    process.kill(child, "SIGKILL");
  }
});

test.run();
