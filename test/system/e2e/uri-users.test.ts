// test-budget-s: 25
// test-limit-ms: 300000
/** Users that are named by a URI, on both engines. */
import { readFileSync, renameSync } from "node:fs";
import { Agent } from "node:https";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { certificates, KvClient } from "../../../src/kv/index.ts";
import { whoOfUri } from "../../../src/kv/protocol/long-uris.ts";
import {
  Authority,
  CERTIFICATE_TOOLS_MISSING,
  certificateFolder,
  type Wish,
} from "../../support/certificates.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import { HttpCaller } from "../../support/http-api.ts";
import { PATIENT, startHttpCluster } from "../../support/http-cluster.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { testWithEtcd } from "../../support/real-etcd.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const OPS = "spiffe://example.org/ops";
const WEB = "spiffe://example.org/web";
const BOTH = "spiffe://example.org/both";
/** These two differ only beyond the limits of both permissions and the history. */
const LONG = `${WEB.padEnd(300, "x")}/1`;
const TWIN = `${WEB.padEnd(300, "x")}/2`;
const keyUsages = "serverAuth,clientAuth";
const svid = (uri: string, commonName = ""): Wish => ({ commonName, altNames: `URI:${uri}`, keyUsages });
const WISHES = {
  server: { altNames: "DNS:localhost,IP:127.0.0.1", keyUsages },
  ann: { commonName: "ann", keyUsages },
  ops: svid(OPS),
  web: svid(WEB),
  both: svid(BOTH, "both"),
  long: svid(LONG),
  twin: svid(TWIN),
  namesake: { commonName: WEB.replaceAll("/", "\\/") },
} satisfies Record<string, Wish>;
type User = keyof typeof WISHES;

const LACK = lackOf(CERTIFICATE_TOOLS_MISSING);
const folders = new Map<User, string>();
let authority: Authority | undefined;

function certsOf(user: User): string {
  authority ??= new Authority();
  const role = user === "server" ? "server" : "client";
  if (!folders.has(user))
    folders.set(user, certificateFolder(role, authority.issue(WISHES[user]), authority.cert));
  return folders.get(user)!;
}

/** Returns a function that runs a command line as a user, checks its exit code, and returns all its output. */
function commandsAt(...addresses: string[]) {
  return async (user: User, line: string, exitCode = 0): Promise<string> => {
    const args = [`--certs=${certsOf(user)}`, "--timeout=60s", ...line.split(" ")];
    const result = await runKvClient({ addresses }, args);
    assert.is(result.exitCode, exitCode, `${user}: ${line}: ${result.stdout}${result.stderr}`);
    return result.stdout + result.stderr;
  };
}

function httpOf(user: User, port: number, agent: Agent): HttpCaller {
  const file = (name: string): Buffer => readFileSync(join(certsOf(user), name));
  return new HttpCaller(port, {
    agent,
    ca: file("ca.crt"),
    cert: file("client.crt"),
    key: file("client.key"),
  });
}

async function checkDenialsOfCommonNames(as: ReturnType<typeof commandsAt>): Promise<void> {
  await as("ann", `access grant user:${BOTH} read,write both/`);
  await as("ann", "access deny user:both write both/secret");
  await as("both", "put both/open 1");
  await as("both", "put both/secret 1", 4);
  const identity = await as("both", "whoami");
  assert.match(identity, /user:both +may not +write/);
  assert.not.match(identity, "admin");
  const question = `access test user:${BOTH} write both/secret`;
  assert.match(await as("ann", question), /^yes\n.*no if the certificate has the common name "both"/);
  await as("ann", `${question} --common-name both`, 1);
  assert.is(await as("ann", `${question} --common-name other`), "yes\n");
  await as("ann", `access revoke user:${BOTH}`);
}

/** Starts with a cluster without permissions, and ends with the setting on. */
async function checkUriUsers(address: string, httpPort: number, audit: string): Promise<void> {
  const as = commandsAt(address);
  const agent = new Agent({ keepAlive: true });
  const web = new KvClient({
    servers: [address],
    transport: certificates(certsOf("web")),
    timeoutMs: 60_000,
  });
  try {
    const webHttp = await httpOf("web", httpPort, agent).ready();
    const namesakeHttp = await httpOf("namesake", httpPort, agent).ready();
    assert.equal((await web.access.whoami()).names, []);
    assert.match(
      await as("web", "whoami"),
      /^nobody: .*no common name.*uri-users on\n.*except change permissions/,
    );
    assert.match(await as("namesake", "whoami"), `user:${WEB}\n`);

    // No common name is needed to set the cluster up, and the setting alone restricts nobody.
    await as("ops", "access revoke setting:uri-users", 1);
    await as("ops", "access uri-users on");
    await as("ops", "access revoke setting:uri-users", 2);
    await as("namesake", "put open 1");
    await as("ops", `access grant user:${OPS} admin user:ann admin user:${WEB} read,write web/`);
    await as("ops", `access grant user:${LONG} read,write long/ user:both admin`);

    // These connections were opened before the change.
    await web.put("web/rpc", "1");
    const once = { headers: { "idempotency-key": "once" } };
    const first = await webHttp.ask("PUT keys/web/http", once);
    assert.equal([first.status, (await webHttp.ask("PUT keys/web/http", once)).json], [201, first.json]);
    assert.is(await namesakeHttp.outcome("PUT keys/web/http", once), "403 DENIED");
    assert.equal((await webHttp.ask("GET whoami")).json.names, [`user:${WEB}`]);
    assert.match(await as("ann", "clients"), new RegExp(`^${WEB} `, "m"));

    await as("web", "get open", 4);
    await as("namesake", "get web/rpc", 4);
    assert.match(await as("namesake", "whoami"), /^nobody: .*form of a URI/);
    await as("both", "get open", 4);
    await as("long", "put long/a 1");
    await as("twin", "put long/a 2", 4);
    await as("ann", `access test user:${LONG} write long/a`);
    assert.is(JSON.parse(await as("long", "whoami -o json")).user, LONG);
    const outcomes = await eventually("the denial is audited", () => {
      const lines = readFileSync(audit, "utf8").trim().split("\n");
      const found = lines.map((line) => JSON.parse(line)).map(({ user, outcome }) => `${user} ${outcome}`);
      return found.includes(`${TWIN} DENIED`) ? found : undefined;
    });
    for (const line of [`${WEB} OK`, `${LONG} OK`, "null DENIED"]) assert.ok(outcomes.includes(line), line);

    await checkDenialsOfCommonNames(as);
    assert.match(await as("ops", "access uri-users off", 4), /revoke those permissions first/);
    await as("ann", `cert revoke ${certsOf("long")}`);
    assert.match(await as("long", "get long/a", 4), /revoked/);
  } finally {
    web.close();
    agent.destroy();
  }
}

testThatNeeds(LACK, "sundial: a URI is the user for grants, the audit log and the history", async () => {
  const audit = join(scratchDirectory(), "audit");
  const flags = [...PATIENT, `--certs=${certsOf("server")}`, `--audit=${audit}`];
  const { cluster, ports } = await startHttpCluster(2, flags, certsOf("ann"));
  try {
    const follower = await cluster.follower();
    await checkUriUsers(follower.address, ports[cluster.servers.indexOf(follower)]!, audit);
    const as = commandsAt(...cluster.addresses);
    assert.match(await as("ann", `log --user user:${WEB}`), /web\/http\n.*web\/rpc\n/);
    assert.match(await as("ann", `log --user ${LONG}`), "long/a");
    assert.not.match(await as("ann", `log --user ${TWIN}`), "long/a");

    for (const uri of [OPS, WEB, LONG]) await as("ann", `access revoke user:${uri}`);
    await as("ann", "access uri-users off");
    assert.match(await as("both", "access uri-users on", 4), /first grant admin to its new user/);
    assert.match(await as("both", "access grant user:spiffe://example.org/both admin"), /warning: until/);
    await as("both", "put both/secret 1", 4);
    await as("both", "access uri-users on");
    await as("both", "put both/secret 1", 4);

    for (const uri of [`${WEB}/*`, "urn:a:*", `${LONG}/*`])
      assert.match(await as("ann", `access deny user:${uri} read web/`, 2), "is not a wildcard", uri);
    for (const uri of [`${WEB}/`, "spiffe://Example.org/web", "spiffe:/a/b", `${LONG}/`])
      assert.match(await as("ann", `access deny user:${uri} read web/`), /warning: .*matches no/, uri);
    for (const who of [`user:${WEB}`, `user:${LONG}`, whoOfUri(LONG), "user:system:backup"])
      assert.not.match(await as("ann", `access deny ${who} read web/`), "warning", who);
  } finally {
    await cluster.stop();
  }
});

testWithEtcd("etcd: a URI is the user, until the setting is turned off", {}, async (etcd) => {
  const audit = join(scratchDirectory(), "audit");
  const [httpPort] = (await freePorts(1)) as [number];
  const flags = [`--certs=${certsOf("server")}`, "--request-timeout-ms=60000"];
  const { address } = await etcd.gateway([...flags, `--audit=${audit}`, `--http=${httpPort}`, "--http-data"]);
  await checkUriUsers(address, httpPort, audit);

  const as = commandsAt(address);
  for (const uri of [OPS, WEB, LONG]) await as("ann", `access revoke user:${uri}`);
  await as("ann", "access uri-users off");
  assert.is(await as("ann", "get web/rpc --raw"), "1");
});

testThatNeeds(
  LACK,
  "cert show gives the user of another CA's certificate, or the reason why it has none",
  async () => {
    const shown = async (directory: string) => {
      const { stdout } = await runKvClient(
        { addresses: [] },
        [`--certs=${directory}`, "cert", "show", "-o", "json"],
        { isAlone: true },
      );
      const { kind, names, notes } = JSON.parse(stdout).at(-1);
      return [kind, ...names, ...notes.filter((note: string) => !note.includes("chmod"))].join(" | ");
    };
    assert.is(await shown(certsOf("ann")), "client | ann");
    assert.is(await shown(certsOf("web")), `client | ${WEB} | this user needs access uri-users on`);
    assert.match(
      await shown(certsOf("both")),
      "client | both | with access uri-users on, the user is spiffe:",
    );
    const folder = (wish: Wish): string =>
      certificateFolder("client", authority!.issue(wish), authority!.cert);
    assert.is(
      await shown(folder({ commonName: "", altNames: "DNS:a.test" })),
      "client | no user: the certificate has no common name",
    );
    const secret = folder(svid(`${WEB},DNS:web.test`));
    for (const ending of ["crt", "key"])
      renameSync(join(secret, `client.${ending}`), join(secret, `tls.${ending}`));
    assert.match(await shown(secret), `server | web.test | as a client, the user is ${WEB}`);
  },
);

test.run();
