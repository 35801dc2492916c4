/** Runs as root in the guest of cgroup-v2.test.ts, with the build in /files. It prints a line for each step that holds. */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { KvClient } from "/files/dist/kv/index.js";

const MIB = 2 ** 20;
const SLICE = "/sys/fs/cgroup/slice";
const GROUP = `${SLICE}/server`;
const READERS = 300;

execFileSync("mount", ["-t", "cgroup2", "none", "/sys/fs/cgroup"]);
mkdirSync(GROUP, { recursive: true });
for (const parent of ["/sys/fs/cgroup", SLICE]) writeFileSync(`${parent}/cgroup.subtree_control`, "+memory");
// On a large machine, the kernel's own limit for all sockets is far above that of a container.
writeFileSync("/proc/sys/net/ipv4/tcp_mem", "1000000 1000000 1000000");
// The data must wait in the server's sockets, as on a slow link, and not in those of the readers.
writeFileSync("/proc/sys/net/ipv4/tcp_rmem", "4096 65536 65536");

const inGroup = (...command) => ["-c", `echo $$ >${GROUP}/cgroup.procs && exec "$@"`, "sh", ...command];
const statMib = (name) =>
  Math.round(new RegExp(`^${name} (\\d+)`, "m").exec(readFileSync(`${GROUP}/memory.stat`, "utf8"))[1] / MIB);

writeFileSync(`${GROUP}/memory.max`, "300M");
const printLimit =
  "import('/files/dist/base/memory-limit.js').then((m) => console.log(m.memoryLimit.read().bytes))";
const remount = 'umount /sys/fs/cgroup && mount -t cgroup2 none /sys/fs/cgroup && exec node -e "$0"';
const container = inGroup(
  "/usr/bin/unshare",
  "--cgroup",
  "--mount",
  "--propagation=unchanged",
  "sh",
  "-c",
  remount,
  printLimit,
);
assert.equal(Number(execFileSync("sh", container)), 300 * MIB);
console.log("a container finds its limit");

writeFileSync(`${GROUP}/memory.max`, "max");
writeFileSync(`${GROUP}/memory.low`, "32M");
writeFileSync(`${SLICE}/memory.max`, "400M");
const flags = ["--id=1", "--port=9001", "--data-dir=/tmp/data", "--request-timeout-ms=60000"];
const server = spawn("sh", inGroup("node", "/files/bin/kv_server", ...flags));
let log = "";
server.stderr.on("data", (text) => {
  log += text;
});
server.on("exit", (code, signal) => assert.fail(`the server ended with ${signal ?? code}:\n${log}`));
async function until(isTrue) {
  while (!isTrue()) await sleep(200);
}
await until(() => log.includes(`memory limit: 400 MiB (${SLICE}/memory.max)`));
writeFileSync(`${GROUP}/memory.high`, "300M");
await until(() => log.includes(`is now 300 MiB (${GROUP}/memory.high)`));
writeFileSync(`${GROUP}/memory.max`, "256M");
await until(() => log.includes(`is now 256 MiB (${GROUP}/memory.max)`));
console.log("the server follows its limit");

const kv = new KvClient({ servers: ["127.0.0.1:9001"], timeoutMs: 200_000, tryTimeoutMs: 100_000 });
await kv.put("huge", Buffer.alloc(1_000_000));
/** A record with the call KV_GET of that key. */
const words = [0x80000000 + 60, 1, 0, 2, 0x20004b56, 1, 2, 0, 0, 0, 0, 4, 0x68756765, 0, 0, 0];
const get = Buffer.from(words.map((word) => word.toString(16).padStart(8, "0")).join(""), "hex");
const readers = [];
let peakSocketMib = 0;
for (let count = 0; count < READERS; count++) {
  const socket = connect(9001, "127.0.0.1").on("error", () => {});
  // The kernel accepts one response whole. Of several, the rest waits in the server.
  socket.write(Buffer.concat(Array(count % 5 === 0 ? 4 : 1).fill(get)));
  readers.push(socket);
  await kv.get("small");
  peakSocketMib = Math.max(peakSocketMib, statMib("sock"));
}
assert.ok(peakSocketMib > 50, `the readers held only ${peakSocketMib} MiB of socket buffers`);
console.log(`the server survives slow readers, with up to ${peakSocketMib} MiB of socket buffers`);

for (const reader of readers) reader.destroy();
await kv.put("small", "value");
assert.equal((await kv.get("huge")).value.length, 1_000_000);
console.log("it serves large values afterwards");
server.removeAllListeners("exit").kill("SIGKILL");
process.exit(0);
