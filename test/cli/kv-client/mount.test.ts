// test-budget-s: 20
// test-limit-ms: 300000
/** `kv_client mount` call by call, where it cannot mount and only serves. Linux mounts it in nfs/kernel/kernel.test.ts. */
import { hash } from "node:crypto";
import { cpSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { errnoOf } from "../../../src/base/system-error.ts";
import { Keys } from "../../../src/cli/kv-client/mount/keys.ts";
import { nameOf, partOf } from "../../../src/cli/kv-client/mount/names.ts";
import { KvClient } from "../../../src/kv/index.ts";
import { Ftype3 } from "../../../src/nfs/gen/nfs.ts";
import { stringToBytes } from "../../../src/xdr/index.ts";
import { inProcess } from "../../kv/etcd/support.ts";
import { cookieverf, NfsCaller, resok, statusOf } from "../../nfs/support.ts";
import {
  Authority,
  CERTIFICATE_TOOLS_MISSING,
  certificateFolder,
  type Wish,
} from "../../support/certificates.ts";
import { KV_CLIENT, type RunningProgram, start } from "../../support/child-programs.ts";
import { eventually, HopelessError } from "../../support/eventually.ts";
import fc from "../../support/fast-check.ts";
import { freePorts } from "../../support/free-ports.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { RealCluster, withCluster, withServers } from "../../support/real-cluster.ts";
import { testWithEtcd } from "../../support/real-etcd.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { seededRandom } from "../../support/seeded-random.ts";

let cluster: RealCluster;
let kv: KvClient;
let mounts: { readonly program: RunningProgram; readonly nfs: NfsCaller; readonly port: number }[] = [];

test.before(async () => {
  cluster = await RealCluster.start({ size: 1 });
  kv = cluster.client();
});
test.after.each(() => {
  for (const { program, nfs } of mounts) {
    nfs.connection.close();
    program.process.kill("SIGKILL");
  }
  mounts = [];
});
test.after(async () => void (await cluster.stop()));

/** Without a PATH it finds no mount(8). */
function startMount(...args: string[]): RunningProgram {
  return start([
    "env",
    "PATH=",
    process.execPath,
    KV_CLIENT,
    ...(args.some((arg) => arg.startsWith("--server")) ? [] : [`--server=${cluster.addresses}`]),
    "--timeout=60s",
    "mount",
    ...args,
  ]);
}

function mount(...flags: string[]): Promise<NfsCaller> {
  return callerOf(startMount(scratchDirectory(), "--output=json", ...flags));
}

async function callerOf(program: RunningProgram): Promise<NfsCaller> {
  const { port } = await eventually("it serves", () => {
    if (program.process.exitCode !== null) throw new HopelessError(program.stderr());
    return JSON.parse(program.stdout());
  });
  mounts.push({ program, nfs: new NfsCaller(port), port });
  return mounts.at(-1)!.nfs;
}

async function put(pairs: Iterable<readonly [string, string]>): Promise<number> {
  const txn = kv.txn();
  for (const [key, value] of pairs) txn.put(Buffer.from(key, "latin1"), value);
  return (await txn.commit()).revision;
}

/** The handles of all files by their paths. Each name that is listed is looked up too. */
async function walk(nfs: NfsCaller, dir: Uint8Array, path: string = ""): Promise<[string, Uint8Array][]> {
  const files: [string, Uint8Array][] = [];
  for await (const { name, nameHandle, nameAttributes } of nfs.entries(dir)) {
    assert.equal((await resok(nfs.lookup({ dir, name }))).object, nameHandle, path + name);
    if (nameAttributes!.type === Ftype3.NF3REG) files.push([path + name, nameHandle!]);
    else {
      assert.equal((await resok(nfs.lookup({ dir: nameHandle!, name: ".." }))).object, dir);
      files.push(...(await walk(nfs, nameHandle!, `${path}${name}/`)));
    }
  }
  return files;
}

const PIECES = [
  "a",
  "/",
  "/",
  ".",
  ".at",
  "%",
  "%25",
  "value",
  "%~",
  "\0",
  "-",
  "\xff",
  "\xc3\xa4",
  "x".repeat(130),
];

test("each part of a key has a name that a file may have, and that leads back to it", async () => {
  const hashOf = (part: string): string => hash("md5", part);
  const parts = fc
    .array(fc.constantFrom(...PIECES.filter((piece) => piece !== "/")))
    .map((all) => all.join(""));
  const property = fc.property(parts, (part) => {
    const name = nameOf(part, hashOf);
    assert.ok(stringToBytes(name).length <= 255 && !/^(|\.|\.\.|\.at|%value)$|\0/.test(name));
    const { text, hash: digits } = partOf(name);
    assert.ok(digits === undefined ? text === part : digits === hashOf(part) && part.startsWith(text));
  });
  await fc.assert(property, { seed: 45, numRuns: 2_000 });
});

test("the names are those of the manual", async () => {
  const names = {
    "db/host": "db/host",
    "/lead": "%/lead",
    "dir/": "dir/%",
    "a/../b": "a/%../b",
    ".at": "%.at",
    "50%": "50%",
    "%x\0": "%%25x%00",
    both: "both/%value",
    "both/in": "both/in",
  };
  await put(Object.keys(names).map((key) => [`names/${key}`, key]));
  const nfs = await mount("--prefix=names/");
  const found = await Promise.all(
    (await walk(nfs, await nfs.root())).map(async ([path, file]) => [await nfs.text(file), path]),
  );
  assert.equal(Object.fromEntries(found), names);
  for (const name of ["%db", "%value", "nothing"])
    assert.is(await statusOf(nfs.lookup({ dir: await nfs.root(), name })), "NOENT");
});

test("every key is exactly one file, whose handle another process understands", async () => {
  const random = seededRandom(45);
  const piece = (): string => PIECES[Math.floor(random() * PIECES.length)]!;
  const drawn = Array.from({ length: 200 }, () => Array.from({ length: random() * 7 }, piece).join(""));
  // The level a/ comes pages after the key a.
  const between = Array.from({ length: 40 }, (_, i) => `a-${i}`);
  const keys = [...new Set([...drawn, ...between, "a", "a/a", "y".repeat(4092), `${"z".repeat(4091)}/`])];
  await put(keys.map((key, i) => [`all/${key}`, String(i)]));
  const [nfs, other] = [await mount("--prefix=all/"), await mount("--prefix=all/")];
  const files = await walk(nfs, await nfs.root());
  const values = await Promise.all(files.map(async ([, file]) => Number(await other.text(file))));
  assert.equal(
    values.sort((a, b) => a - b),
    [...keys.keys()],
  );
  const third = await mount("--prefix=all/");
  for (const [path, file] of files.filter(([name]) => name.includes("%~")))
    assert.equal(await third.at(path), file);
  assert.is(await statusOf((await mount("--prefix=al")).getattr(files[0]![1])), "STALE");
});

test("an open file keeps its value, through a put, a deletion and a compaction; the past has it too", async () => {
  const revision = await put([
    ["past/key", "old"],
    ["past/unread", "old"],
  ]);
  const [nfs, pinned] = [
    await mount("--prefix=past/"),
    await mount("--prefix=past/", `--revision=${revision}`),
  ];
  const [file, unread] = [await nfs.at("key"), await nfs.at("unread")];
  await put([["past/key", "newer"]]);
  assert.equal([await nfs.text(file), await nfs.text(await nfs.at("key"))], ["old", "newer"]);
  assert.is(await nfs.text(await nfs.at(`.at/${revision}/key`)), "old");
  assert.is(await pinned.text(await pinned.at("key")), "old");
  const past = await nfs.at(".at");
  assert.equal([await nfs.names(await nfs.root()), await nfs.names(past)], [["key", "unread"], []]);

  await kv.compact(await put([["elsewhere", ""]]));
  await nfs.getattr(unread);
  await kv.delete("past/unread");
  assert.is(await nfs.text(unread), "old");
  for (const name of [String(revision), "99999999", "01", "x"])
    assert.is(await statusOf(nfs.lookup({ dir: past, name })), "NOENT");
  assert.is(await statusOf(pinned.getattr(await nfs.root())), "STALE");
  const ended = await mounts[1]!.program.ended;
  assert.is(ended.code, 4);
  assert.match(ended.stderr, `--revision ${revision}`);
  assert.is(await statusOf(nfs.put(file, "x")), "ROFS");
});

test("a file that was only looked up, and one with a long key in another process, outlast their keys", async () => {
  const long = "x".repeat(60);
  await put([["gone/old", "old"]]);
  await kv.compact(await put([[`gone/${long}`, "long"]]));
  const [nfs, other] = [await mount("--prefix=gone/"), await mount("--prefix=gone/")];
  const files = [await nfs.at("old"), await nfs.at(long)];
  await kv.deleteRange({ prefix: "gone/" });
  assert.equal([await nfs.text(files[0]!), await other.text(files[1]!)], ["old", "long"]);
});

test("other users read only if --mode lets them", async () => {
  await put([["mode/key", "secret"]]);
  for (const [flags, status] of [
    [[], "ACCES"],
    [["--mode=444"], "OK"],
  ] as const) {
    const nfs = await mount("--prefix=mode/", ...flags);
    const [dir, file] = [await nfs.root(), await nfs.at("key")];
    const other = new NfsCaller(mounts.at(-1)!.port, 54_321);
    const calls = [other.lookup({ dir, name: "key" }), other.read({ file, offset: 0n, count: 9 })];
    const statuses = await Promise.all(calls.map(statusOf)).finally(() => other.connection.close());
    assert.equal(statuses, [status, status]);
  }
});

test("a mount keeps serving after the reader of its messages has exited", async () => {
  const program = startMount(scratchDirectory(), "--output=json");
  program.process.stderr!.destroy();
  const nfs = await callerOf(program);
  assert.is(await statusOf(nfs.getattr(await nfs.root())), "OK");
});

test("a listing goes on as it began, in another process too; without its revision or its last key, it fails visibly", async () => {
  const names = Array.from({ length: 100 }, (_, i) => String(1000 + i));
  await put(names.map((name) => [`list/${name}`, ""]));
  const [nfs, other] = [await mount("--prefix=list/"), await mount("--prefix=list/")];
  const dir = await nfs.root();
  const { cookie, name } = (await nfs.page(dir, 0n, 8_000)).entries.at(-1)!;
  await kv.deleteRange({ prefix: "list/" });
  for (const server of [nfs, other])
    assert.equal(await server.names(dir, cookie), names.slice(names.indexOf(name) + 1));
  assert.equal(await nfs.names(dir), []);
  await kv.compact(await put([["elsewhere", ""]]));
  const restarted = await mount("--prefix=list/");
  for (const wrong of [cookie, 2n ** 64n - 1n])
    assert.is(await statusOf(restarted.readdir({ dir, cookie: wrong, cookieverf, count: 999 })), "IO");
  const random = seededRandom(45);
  for (let length = 0; length <= 64; length++)
    assert.match(
      await statusOf(nfs.getattr(Uint8Array.from({ length }, () => random() * 256))),
      /BADHANDLE|STALE/,
    );
});

test("a listing has each name once although keys are deleted and history is compacted between pages", async () => {
  const names = Array.from({ length: 40 }, (_, i) => String(1000 + i));
  await put(names.map((name, i) => [`compacted/${name}${i % 3 === 0 ? "/inner" : ""}`, ""]));
  const nfs = await mount("--prefix=compacted/");
  const listed: string[] = [];
  for await (const { name } of nfs.entries(await nfs.root())) {
    listed.push(name);
    if (listed.length < 20) await kv.deleteRange({ prefix: `compacted/${name}` });
    await kv.compact(await put([["elsewhere", ""]]));
  }
  assert.equal(listed, names);
});

test("after a compaction, a listing fails only if a name has moved across its position", async () => {
  const nfs = await mount("--prefix=moved/");
  const names = ["a", ...Array.from({ length: 20 }, (_, i) => `a-${10 + i}`)];
  for (const wasDirectory of [false, true])
    for (const isDirectory of [false, true]) {
      const name = `${wasDirectory}-${isDirectory}`;
      const inner = `moved/${name}/a/x`;
      await put(names.map((key) => [`moved/${name}/${key}`, ""]));
      if (wasDirectory) await put([[inner, ""]]);
      const dir = await nfs.at(name);
      const { entries } = await nfs.page(dir, 2n, 1_200);
      const { cookie } = entries.at(-1)!;
      await (isDirectory ? put([[inner, ""]]) : kv.deleteRange({ prefix: inner }));
      await kv.compact(await put([["elsewhere", ""]]));
      if (wasDirectory === isDirectory)
        assert.equal(
          [...entries.map((entry) => entry.name), ...(await nfs.names(dir, cookie))].sort(),
          names,
        );
      else assert.is(await statusOf(nfs.readdir({ dir, cookie, cookieverf, count: 999 })), "IO");
    }
});

testThatNeeds(
  process.getuid?.() === 0 ? undefined : "requires root",
  "root is told what to check if mounting fails",
  async () => {
    await mount();
    await eventually(
      "the advice appears",
      () => mounts[0]!.program.stderr().includes("modprobe nfs") || undefined,
    );
  },
);

test("an outdated file keeps its link, without which Linux fails fstat", async () => {
  await put([["linked/key", "old"]]);
  const nfs = await mount("--prefix=linked/");
  const file = await nfs.at("key");
  await put([["linked/key", "new"]]);
  assert.is((await nfs.stat(file)).nlink, 1);
  await kv.delete("linked/key");
  assert.is((await nfs.stat(file)).nlink, 1);
});

test("an open file is readable for as long as any retained revision has its value", async () => {
  const long = "x".repeat(60);
  await put(["short", long, "lost"].map((name) => [`kept/${name}`, "old"]));
  const nfs = await mount("--prefix=kept/");
  const short = await nfs.at("short");
  const hashed = await nfs.at(long);
  const lost = await nfs.at("lost");
  await put([["kept/lost", "new"]]);
  await kv.compact(await put([["elsewhere", ""]]));
  await kv.deleteRange({ prefix: "kept/" });
  assert.is(await nfs.text(short), "old");
  assert.is(await (await mount("--prefix=kept/")).text(hashed), "old");
  assert.is(await statusOf(nfs.read({ file: lost, offset: 0n, count: 3 })), "STALE");
});

test("the command exits with a reason when the cluster is restored", () =>
  withCluster({ size: 1 }, async (own) => {
    const server = own.servers[0]!;
    const nfs = await mount(`--server=${server.address}`);
    const root = await nfs.root();
    const backup = join(scratchDirectory(), "backup");
    assert.is((await own.kvClient("--timeout=60s", "snapshot", "save", backup)).code, 0);
    await server.kill("SIGKILL");
    server.flags = [...server.flags, `--data-dir=${scratchDirectory()}`, `--restore=${backup}`];
    server.start();
    assert.is(await statusOf(nfs.getattr(root)), "IO");
    const { code, stderr } = await mounts[0]!.program.ended;
    assert.is(code, 4);
    assert.match(stderr, "OTHER_CLUSTER");
  }));

test("a revision before the first change is empty", () =>
  withCluster({ size: 1 }, async (own) => {
    await own.client().txn().put("a", "").put("b", "").commit();
    const nfs = await mount(`--server=${own.addresses}`, "--revision=1");
    for (const dir of [await nfs.root(), await nfs.at(".at/1")]) {
      assert.equal(await nfs.names(dir), []);
      assert.is(await statusOf(nfs.lookup({ dir, name: "a" })), "NOENT");
    }
    assert.equal(await nfs.names(await nfs.at(".at/2")), ["a", "b"]);
  }));

testWithEtcd("a mount of etcd works next to oversized keys, and exits after a restore", {}, async (etcd) => {
  const { address, kv } = await etcd.gateway();
  await inProcess(etcd.urls, async ({ fill }) => {
    for (const key of ["a", "a/huge"]) await fill([key], "x".repeat(1_100_000));
    await fill(["a/small", "b/small", `b/small${"x".repeat(5_000)}`], "text");
  });
  const backup = join(scratchDirectory(), "backup");
  await etcd.kill(0);
  cpSync(join(etcd["directory"], "m0"), backup, { recursive: true });
  etcd.startMember(0);
  for (let count = 0; count < 10; count++) await eventually("etcd accepts a write", () => kv.put("lost", ""));
  const nfs = await mount(`--server=${address}`);
  for (const path of ["a/small", "b/small"]) assert.is(await nfs.text(await nfs.at(path)), "text");
  await etcd.kill(0);
  etcd.startMember(0, [`--data-dir=${backup}`]);
  assert.is((await mounts[0]!.program.ended).code, 4);
});

test("while no server answers, readers are told to wait", async () => {
  const outages: unknown[] = [];
  const absent = new KvClient({ servers: [`127.0.0.1:${await freePorts(1)}`], timeoutMs: 50 });
  const keys = new Keys(absent, Buffer.alloc(0), ({ code }) => outages.push(code));
  assert.equal([await keys.entry("key", 0).catch(errnoOf), outages], ["EAGAIN", ["UNAVAILABLE"]]);
  absent.close();
});

testThatNeeds(
  lackOf(CERTIFICATE_TOOLS_MISSING),
  "it reads with the rights of its certificate, for as long as it has them",
  () =>
    withServers({ size: 1 }, async (secure) => {
      const [authority, server] = [new Authority("Root"), secure.servers[0]!];
      const certs = (role: "server" | "client", wish: Wish): string =>
        certificateFolder(role, authority.issue(wish), authority.cert);
      const own = certs("server", {
        altNames: "DNS:localhost,IP:127.0.0.1",
        keyUsages: "serverAuth,clientAuth",
      });
      server.flags = [...server.flags, `--certs=${own}`];
      server.certs = certs("client", { commonName: "ann" });
      server.start();
      await secure.leader();
      const asAnn = async (line: string): Promise<void> =>
        assert.is(
          (await secure.kvClient(`--certs=${server.certs}`, "--timeout=60s", ...line.split(" "))).code,
          0,
          line,
        );
      for (const line of [
        "put app/key text",
        "access grant user:ann admin",
        "access grant user:bob read app/",
      ])
        await asAnn(line);
      const asBob = [`--server=${server.address}`, `--certs=${certs("client", { commonName: "bob" })}`];
      assert.match((await startMount(scratchDirectory(), ...asBob).ended).stderr, "denied");
      const nfs = await mount(...asBob, "--prefix=app/");
      const file = await nfs.at("key");
      assert.is(await nfs.text(file), "text");
      await asAnn("access revoke user:bob read app/");
      assert.is(await statusOf(nfs.read({ file, offset: 0n, count: 4 })), "ACCES");
      await eventually(
        "the reason is printed",
        () => mounts[0]!.program.stderr().includes("denied") || undefined,
      );
      await asAnn("access grant user:bob read app/");
      assert.is(await nfs.text(file), "text");
    }),
);

test("where it cannot mount it prints the command for root; what cannot work ends it", async () => {
  const directory = join(scratchDirectory(), "it's here");
  const missing = await startMount(directory).ended;
  assert.equal(
    [missing.code, missing.stderr],
    [2, `kv_client: ${directory}: no such file or directory (ENOENT)\n`],
  );
  mkdirSync(directory);
  assert.is((await startMount(directory, "--revision=99999999").ended).code, 4);
  const program = startMount(directory);
  const [, port] = await eventually("it serves", () => /port=(\d+).*\n/.exec(program.stdout()) ?? undefined);
  assert.is(Number(port) < 1024, process.getuid!() === 0, `only root gets a reserved port; got ${port}`);
  assert.match(
    program.stdout(),
    /^serving; to mount, run as root:\n {2}mount -t nfs -o \S+,ro 127.0.0.1:\/ '.*it'\\''s here'\n$/,
  );
  assert.match(
    (await startMount(directory, `--port=${port}`).ended).stderr,
    "is another kv_client mount running?",
  );
  program.process.kill("SIGTERM");
  assert.is((await program.ended).code, 0);
});

test("a file has the time of its last change, also after a compaction, and a directory that of the store's", async () => {
  const first = await put([["dated/old", "1"]]);
  const last = await put([["dated/new", "2"]]);
  await kv.compact(last);
  const stamps = await kv.stamps([
    { key: "dated/old", modRevision: first },
    { key: "dated/new", modRevision: last },
  ]);
  const nfs = await mount("--prefix=dated/");
  const root = await nfs.root();
  const timeOf = async (handle: Uint8Array): Promise<number> => {
    const { seconds, nseconds } = (await nfs.stat(handle)).mtime;
    return seconds * 1_000 + Math.floor(nseconds / 1e6);
  };
  const files = new Map(await walk(nfs, root));
  assert.is(await timeOf(files.get("old")!), stamps[0]!.time!.getTime());
  assert.is(await timeOf(files.get("new")!), stamps[1]!.time!.getTime());
  await put([["dated/later", "3"]]);
  assert.is(await timeOf(root), (await kv.stamps(["dated/later"]))[0]!.time!.getTime());
});

test("the roots of different prefixes have different ctimes, so a takeover invalidates the cached listing", async () => {
  const rootCtime = async (prefix: string): Promise<object> => {
    const nfs = await mount("--hex", `--prefix=${prefix}`);
    return (await nfs.stat(await nfs.root())).ctime;
  };
  assert.not.equal(await rootCtime("fe"), await rootCtime("ff"));
});

test.run();
