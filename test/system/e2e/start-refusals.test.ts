// test-limit-ms: 300000
// test-budget-s: 35
/**
 * Servers that cannot start, or cannot form a cluster: each says in one line what is wrong, which server it is about
 * and what to change, and ends with the exit code that docs/reference/kv_server.md gives.
 */
import { chmodSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvClient } from "../../../src/kv/index.ts";
import type { Outcome } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import { onPrivatePort, type RealCluster, withCluster, withServers } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";

const EXIT = { USAGE: 2, CANNOT_LISTEN: 3, DISAGREEMENT: 4, IN_USE: 5, DISK_FAILED: 7 } as const;

async function endOf(server: RealServer): Promise<Outcome> {
  server.start();
  return await server.ended();
}

/** The last line that a server said, without its name. */
function lastLine({ stderr }: Outcome): string {
  return stderr
    .trimEnd()
    .split("\n")
    .at(-1)!
    .replace(/^(?:server \d+|kv_server): /, "");
}

/** Starts servers of which at least one must end because they disagree; waits for that one. */
async function disagreement(...servers: RealServer[]): Promise<Outcome> {
  for (const server of servers) server.start();
  const first = await Promise.race(servers.map((server) => server.ended()));
  assert.is(first.code, EXIT.DISAGREEMENT, first.stderr);
  for (const server of servers) if (server.isRunning) await server.kill("SIGTERM");
  return first;
}

const alone = { size: 1 };

function dataDirIn(cluster: RealCluster, name: string): string {
  return join(cluster.directory, name);
}

test("exit 3: the port is in use", () =>
  withCluster(alone, async (cluster) => {
    const [first] = cluster.servers;
    const end = await endOf(cluster.variant(first!, { id: 2, dataDir: dataDirIn(cluster, "other") }));
    assert.is(end.code, EXIT.CANNOT_LISTEN);
    assert.is(
      lastLine(end),
      `cannot listen on 127.0.0.1:${first!.port}: address already in use (EADDRINUSE); stop the program that uses the port, or choose another --port`,
    );
    await cluster.settled();
  }));

test("exit 3: the host is not one of this machine", () =>
  withServers(alone, async (cluster) => {
    const [server] = cluster.servers;
    const end = await endOf(cluster.variant(server!, { flags: ["--host=192.0.2.1", "--insecure"] }));
    assert.is(end.code, EXIT.CANNOT_LISTEN);
    assert.is(
      lastLine(end),
      `cannot listen on 192.0.2.1:${server!.port}: no such address on this machine (EADDRNOTAVAIL); start the server again when the network is up, or correct --host`,
    );
  }));

test("exit 5: a second server on the data directory of a server that runs, whatever its id and port", () =>
  withCluster(alone, async (cluster) => {
    const [first] = cluster.servers;
    const [port] = await freePorts(1);
    for (const changes of [{}, { id: 2 }, { port: port! }]) {
      const end = await endOf(cluster.variant(first!, changes));
      assert.is(end.code, EXIT.IN_USE);
      assert.is(
        lastLine(end),
        `${first!.dataDir} is in use by the server with process id ${first!.pid}; stop that server, or use another --data-dir`,
      );
    }
    await cluster.settled();
  }));

function removeLock({ dataDir }: RealServer): void {
  for (const name of readdirSync(dataDir)) if (name.startsWith("lock-")) rmSync(join(dataDir, name));
}

test("the lock of a server that runs is removed, and it is started again: that fails, and harms nothing", () =>
  withCluster(alone, async (cluster) => {
    const [first] = cluster.servers;
    removeLock(first!);
    const end = await endOf(cluster.variant(first!, {}));
    // As soon as the first one has noticed, there is a lock again.
    assert.ok(end.code === EXIT.CANNOT_LISTEN || end.code === EXIT.IN_USE, end.stderr);
    const kv = cluster.client();
    // More than the log has room for in one file, and in the one that is prepared.
    for (let i = 0; i < 20; i++) await kv.put(`${i}`, Buffer.alloc(1_000_000, i));
    await first!.kill("SIGTERM");
    first!.start();
    for (let i = 0; i < 20; i++) assert.is((await kv.get(`${i}`))?.value.length, 1_000_000);
  }));

test("exit 5: a server whose lock was removed ends before it acknowledges a write beside the one that took its place", () =>
  withCluster(alone, async (cluster) => {
    const [first] = cluster.servers;
    const [port] = await freePorts(1);
    const flags = [...first!.flags, `--advertise=${first!.address}`];
    const second = cluster.variant(first!, { port: port!, flags });
    const kv = cluster.client();
    const acknowledged: string[] = [];
    const writing = (async () => {
      for (;;) {
        const key = `${acknowledged.length}`;
        await kv.put(key, "value");
        acknowledged.push(key);
      }
    })().catch(() => {});
    await eventually("some writes", () => acknowledged.length > 10 || undefined);
    await eventually("the first server has ended", () => {
      // Once is not enough: the first one makes its lock anew, which the second one may find, and then it gives up.
      removeLock(first!);
      if (first!.isRunning && !second.isRunning) second.start();
      return first!.isRunning ? undefined : true;
    });
    const end = await first!.ended();
    assert.is(end.code, EXIT.IN_USE, end.stderr);
    assert.match(lastLine(end), `process ${second.pid} on `);
    // It would ask the first server for as long as its time-out lasts.
    kv.close();
    await writing;
    const other = new KvClient({ servers: [second.address] });
    const there = new Set<string>();
    for await (const { key } of other.scan()) there.add(key.toString());
    assert.equal(
      acknowledged.filter((key) => !there.has(key)),
      [],
    );
    other.close();
    assert.is((await second.kill("SIGTERM")).code, 0);
    first!.start();
    await first!.line(/elected leader/);
  }));

test("of many servers started on one data directory at once, one runs", () =>
  withServers(alone, async (cluster) => {
    const [first] = cluster.servers;
    // Without the wait of a first start, the servers compete for the directory before they compete for the port.
    const launch = onPrivatePort(first!.port);
    const many = Array.from({ length: 5 }, () => cluster.variant(first!, { launch }));
    for (const server of many) server.start();
    const ends: Outcome[] = [];
    for (const server of many) void server.ended().then((end) => ends.push(end));
    await eventually("all but one have ended", () => (ends.length === many.length - 1 ? true : undefined));
    assert.equal(
      ends.map((end) => end.code),
      [EXIT.IN_USE, EXIT.IN_USE, EXIT.IN_USE, EXIT.IN_USE],
    );
    const last = many.find((server) => server.isRunning)!;
    await last.line(/elected leader/);
  }));

test("a data directory is free again when its server was killed with -9", () =>
  withCluster(alone, async (cluster) => {
    const [server] = cluster.servers;
    await server!.kill("SIGKILL");
    server!.start();
    await server!.line(/back in the cluster/);
  }));

test("exit 4: a server that was first started without --peers cannot be one of three", () =>
  withCluster(alone, async (cluster) => {
    const [first] = cluster.servers;
    await first!.kill("SIGTERM");
    const end = await endOf(cluster.variant(first!, { flags: ["--peers=localhost:19999,localhost:19998"] }));
    assert.is(end.code, EXIT.DISAGREEMENT);
    assert.match(
      lastLine(end),
      new RegExp(`^${first!.dataDir} .*without --peers.*localhost:19999 and localhost:19998.*--data-dir`),
    );
  }));

test("exit 2: the data directory belongs to another server id", () =>
  withCluster(alone, async (cluster) => {
    const [first] = cluster.servers;
    await first!.kill("SIGTERM");
    const end = await endOf(cluster.variant(first!, { id: 2 }));
    assert.is(end.code, EXIT.USAGE);
    assert.is(
      lastLine(end),
      `${first!.dataDir} belongs to server 1; start it with --id=1 or give --id=2 a --data-dir of its own`,
    );
  }));

test("exit 4: the others know a server by another address than it has now", () =>
  withCluster(alone, async (cluster) => {
    const [first] = cluster.servers;
    await first!.kill("SIGTERM");
    const [port] = await freePorts(1);
    const end = await endOf(cluster.variant(first!, { port: port! }));
    assert.is(end.code, EXIT.DISAGREEMENT);
    assert.is(
      lastLine(end),
      `${first!.dataDir}: the cluster knows this server as ${first!.address}, not localhost:${port}; start it with that --host and --port, or with --advertise=${first!.address} if that address reaches it. To move it, start it at the old address and run kv_client member update`,
    );
  }));

test("exit 7: a data directory that may not be read or written", () =>
  withCluster(alone, async (cluster) => {
    const [first] = cluster.servers;
    await first!.kill("SIGTERM");
    chmodSync(first!.dataDir, 0);
    // For root there are no permissions, unless it gives up that privilege.
    const drop = ["setpriv", "--bounding-set=-dac_override,-dac_read_search", "--"];
    const isRoot = process.getuid!() === 0;
    const end = await endOf(cluster.variant(first!, isRoot ? { wrapper: drop } : {}));
    chmodSync(first!.dataDir, 0o700);
    assert.is(end.code, EXIT.DISK_FAILED, end.stderr);
    assert.is(
      lastLine(end),
      `${first!.dataDir}: permission denied; give this process's user read and write access (EACCES)`,
    );
    first!.start();
    await first!.line(/elected leader/);
  }));

test("exit 7: a data directory in which something else lies than a server's data", () =>
  withServers(alone, async (cluster) => {
    const [server] = cluster.servers;
    const { dataDir } = server!;
    mkdirSync(dataDir);
    writeFileSync(join(dataDir, "log"), "");
    const end = await endOf(server!);
    assert.is(end.code, EXIT.DISK_FAILED, end.stderr);
    assert.is(
      lastLine(end),
      `${join(dataDir, "log")}: the path exists, but has an unexpected file type (EEXIST)`,
    );

    rmSync(join(dataDir, "log"));
    mkdirSync(join(dataDir, "store.mdb"));
    const directory = await endOf(server!);
    assert.is(directory.code, EXIT.DISK_FAILED, directory.stderr);
    assert.is(
      lastLine(directory),
      `${join(dataDir, "store.mdb")}: expected a file, but found a directory (EISDIR)`,
    );
  }));

test("exit 4: two servers with one id", () =>
  withServers({ size: 2 }, async (cluster) => {
    const [one, two] = cluster.servers;
    const end = await disagreement(one!, cluster.variant(two!, { id: 1 }));
    assert.match(
      lastLine(end),
      /^the server at localhost:\d+ also has --id=1; give each server a unique id$/,
    );
  }));

test("a server that waits is told when another one with its id has come and gone", () =>
  withServers({ size: 2 }, async (cluster) => {
    const [one, two] = cluster.servers;
    one!.start();
    await one!.line(/waiting for/);
    // Use a port that the waiting server does not call. If it found the other one first, it would be the one to end.
    const [port] = await freePorts(1);
    await endOf(cluster.variant(two!, { id: 1, port: port! }));
    await one!.line(/also has --id=1;/);
  }));

test("exit 4: two other servers with one id", () =>
  withServers({}, async (cluster) => {
    const [one, two, three] = cluster.servers;
    const end = await disagreement(one!, two!, cluster.variant(three!, { id: 2 }));
    assert.match(
      lastLine(end),
      /^the servers at localhost:\d+ and localhost:\d+ were both started with --id=2; give each server a unique id$|^the server at localhost:\d+ also has --id=2; give each server a unique id$/,
    );
  }));

test("exit 4: a server that was told of other members than another", () =>
  withServers({}, async (cluster) => {
    const [one, two, three] = cluster.servers;
    const end = await disagreement(one!, cluster.variant(two!, { flags: [`--peers=${one!.address}`] }));
    const both = [one!, two!].map((server) => server.address).sort();
    const all = [one!, two!, three!].map((server) => server.address).sort();
    const [mine, id, at, theirs] = lastLine(end).startsWith(
      `this server has the member list ${all.join(", ")},`,
    )
      ? [all, 2, two!.address, both]
      : [both, 1, one!.address, all];
    assert.is(
      lastLine(end),
      `this server has the member list ${mine.join(", ")}, but server ${id} at ${at} has ${theirs.join(", ")}; give all servers the same list`,
    );
  }));

test("exit 4: a peer that was not told of this server", () =>
  withServers({}, async (cluster) => {
    const [one, two, three] = cluster.servers;
    const end = await disagreement(one!, cluster.variant(two!, { flags: [`--peers=${three!.address}`] }));
    assert.is(
      lastLine(end),
      `server 2 at ${two!.address} was started with --peers=${three!.address}, which does not list this server, ${one!.address}; change its --peers, or set this server's --advertise to the listed address`,
    );
  }));

test("exit 4: a peer that calls itself by another address", () =>
  withServers({ size: 2 }, async (cluster) => {
    const [one, two] = cluster.servers;
    const named = `127.0.0.1:${two!.port}`;
    const end = await disagreement(cluster.variant(one!, { flags: [`--peers=${named}`] }), two!);
    const problems = [
      `--peers lists ${named}, but that server advertises ${two!.address}; start it with --advertise=${named}, or list it as ${two!.address} in --peers`,
      // Where the other one is the first to see it.
      `server 1 at ${one!.address} was started with --peers=${named}, which does not list this server, ${two!.address}; change its --peers, or set this server's --advertise to the listed address`,
    ];
    assert.ok(problems.includes(lastLine(end)), end.stderr);
  }));

test("exit 4: the server itself among its peers, under another name", () =>
  withServers(alone, async (cluster) => {
    const [one] = cluster.servers;
    const end = await endOf(cluster.variant(one!, { flags: [`--peers=127.0.0.1:${one!.port}`] }));
    assert.is(end.code, EXIT.DISAGREEMENT);
    const [called, own] = [`127.0.0.1:${one!.port}`, one!.address];
    assert.is(
      lastLine(end),
      `--peers lists this server as ${called}, but it advertises ${own}; start it with --advertise=${called}, or list it as ${own} in --peers`,
    );
  }));

test("exit 4: a server whose data directory is lost does not come back under its id", () =>
  withCluster({}, async (cluster) => {
    await cluster.client().put("key", "value");
    const lost = await cluster.follower();
    await lost.kill("SIGKILL");
    rmSync(lost.dataDir, { recursive: true });
    const end = await endOf(lost);
    assert.is(end.code, EXIT.DISAGREEMENT);
    assert.match(
      lastLine(end),
      new RegExp(
        `^the cluster knows server ${lost.id} with another data directory than ${lost.dataDir}. If that directory still exists, give it with --data-dir. If it is lost, this server needs a new id: run "kv_client --server=localhost:\\d+ member remove ${lost.id}" and then "member add ${lost.address}", which prints the command to start it$`,
      ),
    );
    await cluster.settled();
  }));

test("exit 4: a stranger that wants to join a cluster that is formed", () =>
  withCluster({}, async (cluster) => {
    const [one, two, three] = cluster.servers;
    const peers = [one!, two!, three!].map((server) => server.address);
    const stranger = cluster.variant(one!, {
      id: 4,
      port: (await freePorts(1))[0]!,
      dataDir: dataDirIn(cluster, "stranger"),
      flags: [`--peers=${peers.join()}`],
    });
    const end = await endOf(stranger);
    assert.is(end.code, EXIT.DISAGREEMENT);
    const members = [...peers].sort().join(", ");
    const all = [...peers, stranger.address].sort().join(", ");
    assert.match(
      lastLine(end),
      new RegExp(`^this server has the member list ${all}, but server \\d at localhost:\\d+ has ${members};`),
    );
    await cluster.settled();
  }));

test("--peers that are not what the data directory says are pointed out, and do not count", () =>
  withCluster({}, async (cluster) => {
    const follower = await cluster.follower();
    await follower.kill("SIGTERM");
    const changed = cluster.variant(follower, { flags: ["--peers=localhost:1"] });
    changed.start();
    const others = cluster.others(follower).map((server) => server.address);
    const line = await changed.line(/--peers/);
    assert.is(
      line,
      `server ${follower.id}: --peers differs from the stored member list; using the stored list: ${others.join(", ")}`,
    );
    await changed.line(/following server/);
  }));

test("ids that --peers names are compared with those of the servers; then all form the cluster", () =>
  withServers({}, async (cluster) => {
    const [one, two, three] = cluster.servers as [RealServer, RealServer, RealServer];
    const naming = (server: RealServer, ...peers: string[]): RealServer =>
      cluster.variant(server, { flags: [`--peers=${peers.join()}`] });
    const end = await disagreement(
      naming(one, `2@${three.address}`, `3@${two.address}`),
      naming(two, `1@${one.address}`, `3@${three.address}`),
    );
    assert.match(lastLine(end), /^--peers lists 3@localhost:\d+.* --id=2;.* 2@/);
    const all = [
      naming(one, `2@${two.address}`, `3@${three.address}`),
      naming(two, `1@${one.address}`, `3@${three.address}`),
      naming(three, `1@${one.address}`, `2@${two.address}`),
    ];
    for (const server of all) server.start();
    await Promise.all(all.map((server) => server.line(/elected leader|following server/)));
  }));

test("exit 4: two of three servers come back without their data, and found no cluster without the third", () =>
  withCluster({}, async (cluster) => {
    await cluster.client().put("k", "precious");
    await cluster.settled();
    const [one, ...lost] = cluster.servers as [RealServer, RealServer, RealServer];
    const named = lost.map((server) => {
      const peers = cluster.others(server).map(({ id, address }) => `${id}@${address}`);
      return cluster.variant(server, { flags: [`--peers=${peers.join()}`] });
    });
    await Promise.all(cluster.servers.map((server) => server.kill("SIGKILL")));
    for (const server of lost) rmSync(server.dataDir, { recursive: true });
    for (const server of named) server.start();
    await Promise.all(named.map((server) => server.line(/waiting for .* to form the cluster/)));
    one.start();
    for (const server of named) {
      const { code, stderr } = await server.ended();
      assert.is(code, EXIT.DISAGREEMENT);
      assert.match(stderr, /the cluster knows server \d with another data directory/);
    }
  }));

test.run();
