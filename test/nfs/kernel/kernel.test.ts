// test-limit-ms: 900000
// test-budget-s: 120
/** One boot of Linux, whose NFS client uses the library and `kv_client mount`. The cases are in cases.sh. */
import { once } from "node:events";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { dirname, join, relative } from "node:path";
import { buildSync } from "esbuild";
import { memfs } from "memfs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { blockingFs, fileError, fromPromises, serveNfs } from "../../../src/nfs/index.ts";
import { KV_CLIENT, ROOT } from "../../support/child-programs.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { lackOfOtherUser } from "../../support/other-user.ts";
import { type RealCluster, seatsFrom9001, withCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { TcpProxy } from "../../support/tcp-proxy.ts";
import { startExport, startServer } from "../exports.ts";
import { ERROR_CODES, failingFiles } from "./failing-files.ts";
import { boot, KERNEL, lackOfGuest } from "./guest.ts";

const LACK = lackOfGuest() ?? lackOfOtherUser() ?? enterNamespaces();
const PORT = 2049;
const LARGE_BYTES = 600_000;

type Actions = Readonly<Record<string, (...words: string[]) => unknown>>;

/** memfs. The file `busy` is not found at the first try. When a change of a name with `cut-` is done, its reply is lost with the connection. */
async function serveCutting(cuts: string[]): Promise<{ port: number; close(): Promise<unknown> }> {
  const files = await fromPromises(memfs({ "/busy": "later" }).fs.promises, "/");
  const cutting =
    <Args extends unknown[], Result>(change: (...args: Args) => Promise<Result>) =>
    async (...args: Args): Promise<Result> => {
      const result = await change(...args);
      cuts.push(args.findLast((arg) => typeof arg === "string") as string);
      proxy.loseNextReply();
      return result;
    };
  const { create, rename, remove } = files.writer!;
  const writer = {
    ...files.writer!,
    create: cutting(create),
    rename: cutting(rename),
    remove: cutting(remove),
  };
  const busy = new Set(["busy"]);
  const lookup: typeof files.lookup = (directory, name) =>
    busy.delete(name) ? Promise.reject(fileError("EAGAIN")) : files.lookup(directory, name);
  const server = await serveNfs({ ...files, lookup, writer });
  const proxy: TcpProxy = await TcpProxy.listen(server.port);
  return { port: proxy.port, close: () => Promise.all([proxy.close(), server.close()]) };
}

/** @returns the revision */
async function fill(cluster: RealCluster): Promise<number> {
  const txn = cluster.client().txn();
  const pairs = { "db/host": "alpha", "db/port": "5432", both: "1", "both/inner": "2", "/lead": "3" };
  for (const [key, value] of Object.entries(pairs)) txn.put(`app/${key}`, value);
  for (let i = 0; i < 50; i++) txn.put(`app/many/${i}`, "");
  return (await txn.put("app/large", "a".repeat(LARGE_BYTES)).put("outside", "").commit()).revision;
}

function storeActions(cluster: RealCluster): Actions {
  const kv = cluster.client();
  return {
    put: (key, value) => kv.put(key!, value!),
    delete: (key) => kv.delete(key!),
    "replace-large": () => kv.put("app/large", "b".repeat(LARGE_BYTES)),
    "kill-leader": async () => (await cluster.leader()).kill("SIGKILL"),
    "lose-majority": () => Promise.all(cluster.running.slice(1).map((server) => server.kill("SIGKILL"))),
    "regain-majority": () => {
      for (const server of cluster.servers) if (!server.isRunning) server.start();
    },
  };
}

/** What the guest needs to run `kv_client` and the NFS library, and is told. */
function guestFiles(settings: Readonly<Record<string, unknown>>): string {
  const files = scratchDirectory();
  const client = ["program.js", "script.js", "code-cache"].map((name) => `dist/cli/kv-client/${name}`);
  for (const path of ["package.json", relative(ROOT, KV_CLIENT), ...client])
    cpSync(join(ROOT, path), join(files, path), { recursive: true });
  buildSync({
    entryPoints: [join(ROOT, "dist/nfs/index.js")],
    outfile: join(files, "nfs.cjs"),
    bundle: true,
    platform: "node",
    // The test runner replaces this name wherever it stands in one piece, even in a string.
    define: { [["import.meta", "url"].join(".")]: "__filename" },
  });
  cpSync(join(KERNEL, "programs.sh"), join(files, "programs.sh"));
  writeFileSync(
    join(files, "settings"),
    Object.entries(settings)
      .map((pair) => `${pair.join("=")}\n`)
      .join(""),
  );
  return files;
}

testThatNeeds(
  LACK,
  "programs on Linux work with a directory, memfs and the store, through cuts and kills",
  () =>
    withCluster({ seats: seatsFrom9001() }, async (cluster) => {
      const [directory, cuts] = [scratchDirectory(), [] as string[]];
      let server = await startServer(directory, PORT, 0, "nfsd-ts");
      const cutting = await serveCutting(cuts);
      const overlay = await startExport("overlay-user");
      const memory = await startExport("memfs-root");
      const failing = await serveNfs(await failingFiles(), { onError: () => {} });
      const readOnly = await serveNfs(await fromPromises(blockingFs, directory, { readOnly: true }));
      const actions: Actions = {
        ...storeActions(cluster),
        fill: (name) => {
          mkdirSync(join(directory, name!, "many"));
          for (let i = 0; i < 400; i++)
            writeFileSync(join(directory, name!, "many", `${i}`.padEnd(200, "x")), "");
        },
        "restart-nfs": async () => {
          await server.stop();
          server = await startServer(directory, PORT, 0, "nfsd-ts");
        },
      };
      const control = createServer({ allowHalfOpen: true }, (socket) =>
        socket.once("data", async (line) => {
          const [name, ...words] = line.toString().trim().split(" ");
          await actions[name!]!(...words);
          socket.end("done\n");
        }),
      );
      await once(control.listen(0, "127.0.0.1"), "listening");
      const script = join(KERNEL, "cases.sh");
      const { stdout, stderr } = await boot(PORT, script, {
        PATH: `${dirname(process.execPath)}:${process.env["PATH"]}`,
        KC_PROGRAMS: "bash cp sed git tar dir mount umount node",
        KC_TIMEOUT: "800",
        KC_FILES: guestFiles({
          CONTROL_PORT: (control.address() as AddressInfo).port,
          CUT_PORT: cutting.port,
          OVERLAY_PORT: overlay.port,
          MEMFS_PORT: memory.port,
          FAILING_PORT: failing.port,
          READ_ONLY_PORT: readOnly.port,
          ERROR_CODES: `(${ERROR_CODES.join(" ")})`,
          SERVERS: cluster.servers.map(({ port }) => `10.0.2.2:${port}`).join(),
          REVISION: await fill(cluster),
        }),
      }).ended;
      control.close();
      await Promise.all([server, overlay, memory].map(({ stop }) => stop()));
      await Promise.all([cutting, failing, readOnly].map(({ close }) => close()));
      const cases = readFileSync(script, "utf8").match(/^case_\w+/gm)!;
      assert.equal(stdout.match(/^case_\w+(?=: exit code 0,)/gm), cases.sort(), stdout + stderr);
      assert.equal(cuts, ["cut-mkdir", "cut-create", "cut-rename", "cut-rm"]);
    }),
);

test.run();
