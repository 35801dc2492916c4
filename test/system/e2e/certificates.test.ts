// test-budget-s: 40
/** Real servers on their way from plain text to TLS, and whom they let in then. */
// test-limit-ms: 300000
import { copyFileSync, cpSync, existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_NULL } from "../../../src/kv/gen/kv.ts";
import { RAFT_FORWARD_AUTHORED, RAFT_HELLO } from "../../../src/kv/gen/raft.ts";
import { certificates, KvDeniedError } from "../../../src/kv/index.ts";
import {
  AuthStat,
  RpcClient,
  RpcDeniedError,
  RpcTransportError,
  tcpTransport,
  tlsTransport,
} from "../../../src/oncrpc/index.ts";
import {
  Authority,
  CERTIFICATE_TOOLS_MISSING,
  type Certified,
  certificateFolder,
  type Wish,
} from "../../support/certificates.ts";
import { KV_CLIENT, KV_SERVER, type Outcome, ROOT, run, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOfClass } from "../../support/failure.ts";
import { freePorts } from "../../support/free-ports.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { runProgram } from "../../support/program.ts";
import { type RealCluster, withCluster, withServers } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { SteadyWriters } from "../../support/steady-writers.ts";
import { compileGenerated, compileProgram, missingCPackages, rpcgen } from "../../support/stock-rpcgen.ts";

const EXIT_USAGE = 2;
const LARGE = "x".repeat(100_000);
const LOOPBACK = "DNS:localhost,IP:127.0.0.1";

/** The authority of the cluster, made by OpenSSL, and what `kv_client cert` makes with it. */
class Home {
  readonly authority: Authority = new Authority("Cluster");
  readonly path: string = scratchDirectory();

  constructor() {
    copyFileSync(this.authority.certFile, join(this.path, "ca.crt"));
    copyFileSync(this.authority.keyFile, join(this.path, "ca.key"));
  }

  async make(...args: readonly string[]): Promise<string> {
    const { code, stderr } = await run([
      process.execPath,
      KV_CLIENT,
      "cert",
      ...args,
      `--certs=${this.path}`,
    ]);
    assert.is(code, 0, stderr);
    return join(this.path, args[1]!);
  }
}

/** Restarts one server after the other, each when the one before is back. */
async function replaceAll(cluster: RealCluster, change: (server: RealServer) => void): Promise<void> {
  for (const server of cluster.servers) {
    await server.kill("SIGTERM");
    change(server);
    server.start();
    await cluster.leader();
  }
}

/** All servers add to one file, which systems allow for lines as short as these. */
const auditOf = ({ directory }: RealCluster): string => join(directory, "audit.log");

/** From plain text to TLS as docs/operations/security.md says, while clients write. */
async function changeOver(cluster: RealCluster, server: string, client: string): Promise<void> {
  const plain = new SteadyWriters(cluster.client(), 2);
  await replaceAll(cluster, (one) => {
    one.flags = [...one.flags, `--certs=${server}`, "--insecure"];
  });
  const secure = new SteadyWriters(cluster.client({ transport: certificates(client) }), 2);
  await plain.stop();
  assert.ok(plain.calls > 50, `only ${plain.calls} writes`);
  await replaceAll(cluster, (one) => {
    one.flags = [...one.flags.filter((flag) => flag !== "--insecure"), `--audit=${auditOf(cluster)}`];
    one.certs = client;
  });
  await secure.stop();
  assert.ok(secure.calls > 50, `only ${secure.calls} writes`);
}

/** What a call of `procedure` is denied with. */
async function denial(rpc: RpcClient, procedure: typeof KV_NULL = KV_NULL): Promise<AuthStat | undefined> {
  const { authStat } = await failureOfClass(RpcDeniedError, rpc.call(procedure, undefined));
  rpc.close();
  return authStat;
}

testThatNeeds(
  lackOf(CERTIFICATE_TOOLS_MISSING),
  "a cluster changes from plain text to TLS under load, and then lets in only who shows a good certificate",
  () =>
    withCluster({}, async (cluster) => {
      const home = new Home();
      const [serverCerts, alice] = [
        await home.make("server", "localhost", "127.0.0.1"),
        await home.make("client", "alice"),
      ];
      await changeOver(cluster, serverCerts, alice);
      const [one] = cluster.servers as [RealServer];
      await refusesPlainText(one);
      await refusesUsersAmongServers(one, alice);
      await refusesBadCertificates(one, home);
      await refusesOtherClusters(cluster, one);
      await takesNewFiles(cluster, home, alice);
      await letsInWhoHasRights(cluster, home, alice);
      await relaysForStockStubs(cluster, alice);
    }),
);

testThatNeeds(
  lackOf(CERTIFICATE_TOOLS_MISSING),
  "RFC 5280 §4.1.2.6: servers and clients with empty subjects work together; such a client is no user",
  async () => {
    const authority = new Authority("Cluster");
    const made = (role: "server" | "client", wish: Wish): string =>
      certificateFolder(role, authority.issue(wish), authority.cert);
    const nameless = { commonName: "", altNames: `critical,${LOOPBACK}`, keyUsages: "serverAuth,clientAuth" };
    const [client, alice] = [made("client", nameless), made("client", { commonName: "alice" })];
    const audit = join(scratchDirectory(), "audit.log");
    await withServers(
      { flags: [`--certs=${made("server", nameless)}`, `--audit=${audit}`] },
      async (cluster) => {
        for (const server of cluster.servers) {
          server.certs = client;
          server.start();
        }
        await cluster.leader();
        const kv = cluster.client({ transport: certificates(client) });
        await kv.put("key", "value");
        for (const { header } of await cluster.settled()) assert.is(header.revision, 1);
        await eventually(
          "the write is audited",
          () => /"user":null.*KV_PUT/.exec(readFileSync(audit, "utf8"))?.[0],
        );
        const granted = await cluster.kvClient(`--certs=${alice}`, "access", "grant", "user:alice", "admin");
        assert.is(granted.code, 0, granted.stderr);
        await failureOfClass(KvDeniedError, kv.put("key", "other"));
      },
    );
  },
);

async function refusesPlainText({ port }: RealServer): Promise<void> {
  const at = { host: "127.0.0.1", port };
  assert.is(await denial(new RpcClient(tcpTransport(at))), AuthStat.AUTH_TOOWEAK);
  const { code, stderr } = await run([process.execPath, KV_CLIENT, `--server=localhost:${port}`, "get", "a"]);
  assert.is(code, 3);
  assert.match(stderr, /requires TLS.*--certs.*relay.*permission/);
}

/** What servers ask of each other would tell a user all, and let one vote. */
async function refusesUsersAmongServers(server: RealServer, alice: string): Promise<void> {
  server.certs = alice;
  const rpc = server.connect();
  const self = { server: 2, incarnation: 1, address: "localhost:1" };
  const cluster = { id: 0, index: 0, lastServer: 0, members: [] };
  const hello = rpc.call(RAFT_HELLO, { self, cluster, called: "" });
  assert.is((await failureOfClass(RpcDeniedError, hello)).authStat, AuthStat.AUTH_TOOWEAK);
  const header = { cluster: 1, from: 2, incarnation: 1, to: 1 };
  const forward = rpc.call(RAFT_FORWARD_AUTHORED, {
    header,
    proc: 1,
    rightsVersion: 0,
    user: "",
    args: new Uint8Array(0),
  });
  assert.is((await failureOfClass(RpcDeniedError, forward)).authStat, AuthStat.AUTH_TOOWEAK);
  rpc.close();
}

async function refusesBadCertificates(server: RealServer, { authority }: Home): Promise<void> {
  const stranger = new Authority("Stranger");
  const wishes: readonly (readonly [Certified | undefined, RegExp])[] = [
    [stranger.issue({ keyUsages: "clientAuth" }), /its certificate is not signed by \S+ca\.crt/],
    [authority.issue({ valid: "formerly" }), /its certificate has expired.*clock/],
    [authority.issue({ valid: "later" }), /its certificate is not valid yet.*the clocks .* differ/],
    [authority.issue({ keyUsages: "serverAuth" }), /its certificate .*extendedKeyUsage/],
    [undefined, /no certificate/],
  ];
  for (const [shown, line] of wishes) {
    const { prog, vers } = KV_NULL;
    const identity = shown === undefined ? {} : { cert: shown.cert, key: shown.key };
    const at = { host: "127.0.0.1", port: server.port };
    const rpc = new RpcClient(tlsTransport(at, { prog, vers, ca: authority.cert, ...identity }));
    const error = await failureOfClass(RpcTransportError, rpc.call(KV_NULL, undefined));
    assert.is(error.code, "TLS_FAILED");
    rpc.close();
    await server.line(line);
  }
  const wrong = certificateFolder("client", stranger.issue(), stranger.cert);
  const { stderr } = await run([
    ...[process.execPath, KV_CLIENT, `--server=${server.address}`, `--certs=${wrong}`, "get", "a"],
  ]);
  assert.match(stderr, /^kv_client: .*the server's certificate is not signed by \S+ca\.crt.*\n$/);
  await server.line(/handshake.* may not accept \S+server\.crt/);
}

/** A server that was given the certificates of another cluster is told so, and so are those that it calls. */
async function refusesOtherClusters(cluster: RealCluster, one: RealServer): Promise<void> {
  const other = new Authority("Other");
  const certs = certificateFolder(
    "server",
    other.issue({ altNames: LOOPBACK, keyUsages: "serverAuth,clientAuth" }),
    other.cert,
  );
  const [port] = await freePorts(1);
  const flags = [`--join=${one.address}`, `--certs=${certs}`];
  const stranger = cluster.variant(one, { id: 9, port: port!, dataDir: join(cluster.directory, "9"), flags });
  stranger.start();
  await stranger.line(
    /cannot connect to the server at \S+: the server's certificate is not signed by \S+ca\.crt/,
  );
  await stranger.kill("SIGTERM");
}

async function takesNewFiles(cluster: RealCluster, home: Home, alice: string): Promise<void> {
  const [one] = cluster.servers as [RealServer];
  const valid = [Date.UTC(2020, 0), Date.now() + 10 * 86_400_000] as const;
  const ending = home.authority.issue({ altNames: LOOPBACK, keyUsages: "serverAuth,clientAuth", valid });
  certificateFolder("server", ending, home.authority.cert, join(home.path, "localhost"));
  const status = await run([
    ...[process.execPath, KV_CLIENT, `--server=${cluster.addresses.join()}`, `--certs=${alice}`, "status"],
  ]);
  await one.line(/new certificates in /);
  // The connection by which it is asked has the new ones.
  assert.match(status.stdout, /its certificate expires soon/);
  const client = cluster.client({ transport: certificates(alice) });
  assert.is((await client.put("after", "all")).revision > 0, true);
}

/** Rights, from the first grant on, at whichever server. */
async function letsInWhoHasRights(cluster: RealCluster, home: Home, alice: string): Promise<void> {
  const bob = await home.make("client", "bob", "--group=dev");
  const as = async (who: string, ...args: readonly string[]): Promise<string> => {
    const flags = [`--server=${cluster.addresses.join()}`, `--certs=${who}`];
    const { code, stdout, stderr } = await run([process.execPath, KV_CLIENT, ...flags, ...args]);
    return code === 0 ? stdout.trimEnd() : `${code}: ${stderr.trimEnd()}`;
  };
  assert.match(await as(bob, "put", "app/x", "no-one-else's-business"), /^OK/);
  assert.match(await as(alice, "access", "grant", "user:bob", "read", "app/"), /^4: .*grant admin to a user/);
  assert.is(await as(alice, "access", "grant", "user:alice", "admin"), "user:alice may admin");
  assert.match(await as(bob, "get", "app/x"), /^4: kv_client: denied: .* read "app\/x"/);
  assert.match(await as(bob, "lease", "grant", "10s"), /^4: .*write at least one key/);
  assert.match(await as(bob, "access", "grant", "user:bob", "admin"), /^4: .*administer the cluster/);
  assert.is(
    await as(alice, "access", "grant", "group:dev", "read,write", "app/"),
    'group:dev may read,write "app/"...',
  );
  const client = cluster.client({ transport: certificates(bob) });
  for (const server of cluster.addresses) {
    const one = cluster.client({ servers: [server], transport: certificates(bob) });
    await eventually(`bob may write at ${server}`, () =>
      one.put("app/y", server).then(
        () => true,
        () => undefined,
      ),
    );
    assert.is((await failureOfClass(KvDeniedError, one.put("other", "1"))).code, "DENIED");
    await failureOfClass(KvDeniedError, one.range({ start: "app/" }));
  }
  await (await client.leases.grant(10_000)).end();
  const watched = client.watch({ prefix: "app/", from: 1 });
  assert.not((await watched.next()).done);
  assert.is(await as(alice, "access", "test", "user:bob", "write", "app/z", "--group=dev"), "yes");
  assert.match(await as(alice, "access", "list"), /group:dev +may +read,write +"app\/"\.\.\./);
  await as(alice, "access", "revoke", "group:dev");
  await failureOfClass(KvDeniedError, client.put("app/y", "2"));
  const ended = (async () => {
    for (;;) if ((await watched.next()).done === true) return;
  })();
  await failureOfClass(KvDeniedError, ended);
  assert.is(await as(alice, "get", "app/x"), "no-one-else's-business");
  await leavesTraces(auditOf(cluster));
}

async function leavesTraces(file: string): Promise<void> {
  const find = (procedure: string, outcome: string): Promise<Record<string, unknown>> =>
    eventually(`a line for ${procedure}: ${outcome}`, () =>
      readFileSync(file, "utf8")
        .trimEnd()
        .split("\n")
        .map((line) => JSON.parse(line) as Record<string, unknown>)
        .find(
          (line) => line["user"] === "bob" && line["procedure"] === procedure && line["outcome"] === outcome,
        ),
    );
  const { time, address, serial, changes, revision, ...put } = await find("KV_PUT", "OK");
  const what = { procedure: "KV_PUT", writes: ['"app/x"'], outcome: "OK" };
  assert.equal(put, { user: "bob", groups: ["dev"], ...what });
  assert.ok(Date.parse(String(time)) > 0 && String(address).startsWith("127.0.0.1:") && Number(revision) > 0);
  assert.equal((await find("KV_GET", "DENIED"))["reads"], ['"app/x"']);
  assert.not(readFileSync(file, "utf8").includes("no-one-else"));
}

/** `kv_client relay` is the way in for a program in C that knows no TLS. */
async function relaysForStockStubs(cluster: RealCluster, alice: string): Promise<void> {
  if (missingCPackages().length > 0) return;
  const directory = scratchDirectory();
  const { xdr, client: stubs } = rpcgen(join(ROOT, "idl/kv.x"), directory);
  const objects = compileGenerated([xdr, stubs], directory);
  const program = compileProgram(join(ROOT, "examples/store/kv-client.c"), objects, directory);
  const socket = join(directory, "sundial.sock");
  const [port] = await freePorts(1);
  for (const [place, at] of [
    [`unix:${socket}`, ["unix", socket]],
    [`localhost:${port}`, ["127.0.0.1", `${port}`]],
  ] as const) {
    const flags = [`--server=${cluster.addresses.join()}`, `--certs=${alice}`];
    const relay = start([process.execPath, KV_CLIENT, ...flags, "relay", `--listen=${place}`]);
    try {
      await eventually("the relay listens", () => (relay.stdout() === "" ? undefined : true));
      const put = await runProgram(program, [...at, "put", "from-c", LARGE]);
      assert.match(put.stdout, /^revision \d+\n$/, put.stderr);
      const { stdout } = await runProgram(program, [...at, "get", "from-c"]);
      assert.ok(stdout === `${LARGE}\n`);
    } finally {
      relay.process.kill("SIGTERM");
    }
    const { code, stderr } = await relay.ended;
    assert.equal([code, stderr], [0, ""]);
  }
  assert.not(existsSync(socket));
}

/** What kv_server says that does not start, in one line. */
async function refusal(certs: string, ...flags: readonly string[]): Promise<string> {
  const command = [process.execPath, KV_SERVER, "--id=1", "--port=9001", `--certs=${certs}`, ...flags];
  const { code, stderr }: Outcome = await run(command, { cwd: scratchDirectory() });
  assert.is(code, EXIT_USAGE, stderr);
  assert.match(stderr, /^kv_server: .*\n$/);
  return stderr;
}

testThatNeeds(
  lackOf(CERTIFICATE_TOOLS_MISSING),
  "a server does not start with certificates that nobody would accept, and says which file is wrong",
  async () => {
    const authority = new Authority();
    const usual = { altNames: LOOPBACK, keyUsages: "serverAuth,clientAuth" };
    const withServer = (wish: object): string =>
      certificateFolder("server", authority.issue({ ...usual, ...wish }), authority.cert);
    assert.match(await refusal("nothing"), /nothing\/ca\.crt cannot be read.*kv_client cert server HOST/);
    assert.match(await refusal(withServer({ keyUsages: "clientAuth" })), /server\.crt .*serverAuth/);
    assert.match(await refusal(withServer({ valid: "formerly" })), /server\.crt has expired.*2021-01-01/);
    // systemd restarts a server after exit code 3, so that it comes back when the clock has been set.
    const early = [KV_SERVER, "--id=1", "--port=9001", `--certs=${withServer({ valid: "later" })}`];
    const { code, stderr } = await run([process.execPath, ...early], { cwd: scratchDirectory() });
    assert.is(code, 3, stderr);
    assert.match(stderr, /is not valid before 2098.*clock/);
    assert.match(
      await refusal(withServer({}), "--host=0.0.0.0", "--advertise=db1:9001"),
      /server\.crt .*localhost and 127\.0\.0\.1, .*db1: .*cert server db1 localhost/,
    );
    const mixed = withServer({});
    cpSync(new Authority().certFile, join(mixed, "ca.crt"));
    assert.match(await refusal(mixed), /server\.crt is not signed by \S+ca\.crt/);
  },
);

test.run();
