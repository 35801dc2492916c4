const KV_SERVER = "src/cli/kv-server/program.ts";
const KV_CLIENT = "src/cli/kv-client/program.ts";
const RPCBIND = "src/cli/rpcbind-ts/program.ts";
const RPCINFO = "src/cli/rpcinfo-ts/program.ts";
const TOOLKIT = "src/oncrpc/index.ts";

/**
 * What modules of the tests run without importing it: programs of `bin/` and `dist/` by the source that they begin with,
 * examples, and scripts that are given to Node as text. `npm test -- --changed` goes by this list;
 * `changed.test.ts` finds out who is missing.
 */
export const STARTED: Readonly<Record<string, readonly string[]>> = {
  "test/behaviour/commands.test.ts": [KV_CLIENT],
  "test/e2e/terminal.test.ts": [KV_CLIENT],
  "test/behaviour/jobs.test.ts": [KV_CLIENT],
  "test/behaviour/site.ts": [KV_CLIENT, "src/kv/index.ts"],
  "test/cli/kv-client/mount.test.ts": [KV_CLIENT],
  "test/cli/rpcjson-ts.test.ts": ["src/cli/rpcjson-ts/program.ts"],
  "test/e2e/access-ends.test.ts": [KV_CLIENT],
  "test/e2e/audit.test.ts": [KV_SERVER],
  "test/ops/procedures.test.ts": [KV_SERVER],
  "test/e2e/certificates.test.ts": [KV_SERVER, KV_CLIENT],
  "test/e2e/each-server.test.ts": [KV_CLIENT],
  "test/e2e/examples.test.ts": [
    "examples/calculator/server.ts",
    "examples/calculator/client.ts",
    "examples/mount/exports.ts",
    "examples/list-programs.ts",
    "examples/nfs-memory.ts",
    "examples/store/notes.ts",
    "examples/store/counter.ts",
    "examples/store/seats.ts",
    "examples/store/follow.ts",
  ],
  "test/e2e/locks.test.ts": [KV_SERVER, KV_CLIENT],
  "test/e2e/npm-start.test.ts": ["src/cli/npm-start.ts", KV_SERVER, KV_CLIENT],
  "test/e2e/relay.test.ts": [KV_CLIENT],
  "test/e2e/rpcbind-ts.test.ts": [RPCBIND],
  "test/e2e/server-flags.test.ts": [KV_SERVER],
  "test/e2e/watch.test.ts": [KV_SERVER, KV_CLIENT],
  "test/interop/xdr-bytes.test.ts": ["src/xdr/index.ts"],
  "test/kv/client/manual.test.ts": ["src/kv/index.ts"],
  "test/kv/etcd/gateway.test.ts": [KV_CLIENT],
  "test/nfs/kernel/kernel.test.ts": [KV_CLIENT],
  "test/oncrpc/client/client-start-up.test.ts": [TOOLKIT],
  "test/oncrpc/udp/udp-client.test.ts": [TOOLKIT],
  "test/ops/ops.test.ts": [KV_SERVER, KV_CLIENT],
  "test/ops/pods.ts": [KV_SERVER, KV_CLIENT],
  "test/released/certified.ts": [KV_CLIENT],
  "test/released/clients.test.ts": [KV_SERVER, KV_CLIENT],
  "test/released/defaults.test.ts": [KV_SERVER, KV_CLIENT],
  "test/released/keep/record-data.ts": [KV_SERVER, KV_CLIENT],
  "test/released/next-version.test.ts": [KV_SERVER],
  "test/released/program.test.ts": ["src/kv/index.ts", "src/xdr/index.ts", "src/gssapi/index.ts", TOOLKIT],
  "test/released/replacement.test.ts": [KV_SERVER],
  "test/released/types.test.ts": [
    "src/kv/index.ts",
    "src/xdr/index.ts",
    "src/rpcgen/index.ts",
    "src/gssapi/index.ts",
    TOOLKIT,
  ],
  "test/rpcgen/command-line.test.ts": ["src/cli/rpcgen-ts/program.ts"],
  "test/support/bound-calc.ts": [TOOLKIT],
  "test/support/http-cluster.ts": [KV_CLIENT],
  "test/support/next-version.ts": [KV_SERVER],
  "test/support/real-cluster.ts": [KV_CLIENT],
  "test/support/real-etcd.ts": [KV_SERVER, KV_CLIENT],
  "test/support/real-server.ts": [KV_SERVER],
  "test/support/rpcbind-programs.ts": [RPCBIND, RPCINFO],
  "test/support/shell.ts": [KV_SERVER, KV_CLIENT],
  "test/tools/toolkit-package.test.ts": ["src/cli/rpcgen-ts/program.ts", "src/xdr/index.ts", TOOLKIT],
};
