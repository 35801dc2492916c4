// test-budget-s: 20
/** The bulk commands with a server's own limits, and for a user with limited permissions. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { certificates, KvClient } from "../../../src/kv/index.ts";
import { Authority, CERTIFICATE_TOOLS_MISSING, certificateFolder } from "../../support/certificates.ts";
import { freePorts } from "../../support/free-ports.ts";
import { withLocalServer } from "../../support/local-server.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { RealServer } from "../../support/real-server.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import {
  beforeFirstTransaction,
  contents,
  EXPIRING,
  file,
  fill,
  numbered,
} from "../behaviour/commands/support.ts";

async function newServer(...flags: string[]): Promise<RealServer> {
  const [port] = await freePorts(1);
  return new RealServer({ id: 1, port: port!, dataDir: scratchDirectory(), flags });
}

async function exitsWith(expected: number, { address }: RealServer, line: string): Promise<string> {
  const { exitCode, stdout, stderr } = await runKvClient({ addresses: [address] }, [
    "--timeout=60s",
    ...line.split(" "),
  ]);
  assert.is(exitCode, expected, `${line}: ${stderr}`);
  return stdout + stderr;
}

test("import skips a value above the server's own limit, and writes the other keys", async () => {
  const server = await newServer("--max-value-bytes=1024");
  const lines = ["", "x".repeat(2_000), ""].map((value, at) => JSON.stringify({ key: `k${at}`, value }));
  server.start();
  try {
    assert.match(await exitsWith(6, server, `import ${file(lines.join("\n"))}`), /2 written.*"k1"/s);
  } finally {
    await server.kill("SIGKILL");
  }
});

testThatNeeds(
  lackOf(CERTIFICATE_TOOLS_MISSING),
  "a user can move and roll back a prefix, and a denied move leaves no lease",
  async () => {
    const ca = new Authority();
    const serverCertificate = ca.issue({
      altNames: "DNS:localhost,IP:127.0.0.1",
      keyUsages: "serverAuth,clientAuth",
    });
    const server = await newServer(`--certs=${certificateFolder("server", serverCertificate, ca.cert)}`);
    const admin = certificateFolder("client", ca.issue({ commonName: "admin" }), ca.cert);
    const ann = certificateFolder("client", ca.issue({ commonName: "ann" }), ca.cert);
    const kv = new KvClient({ servers: [server.address], transport: certificates(admin), timeoutMs: 60_000 });
    server.start();
    try {
      for (const rule of ["user:admin admin", "user:ann read,write ann/", "user:ann write inbox/"])
        await exitsWith(0, server, `--certs=${admin} access grant ${rule}`);
      await kv.put("ann/a/session", "", EXPIRING);
      const leaseCount = async (): Promise<number> =>
        (await exitsWith(0, server, `--certs=${admin} lease list`)).split("\n").length;
      const leases = await leaseCount();
      await exitsWith(4, server, `--certs=${ann} mv --prefix ann/a/ bob/`);
      assert.is(await leaseCount(), leases);
      await exitsWith(0, server, `--certs=${ann} mv --prefix ann/a/ inbox/`);
      assert.ok((await kv.entry("inbox/session"))!.lease);
      await exitsWith(0, server, `--certs=${ann} del --prefix inbox/`);
      const { revision } = await kv.put("ann/mistake", "");
      assert.match(await exitsWith(4, server, `--certs=${ann} rollback --undo ${revision}`), "--prefix");
      await exitsWith(0, server, `--certs=${ann} rollback --undo ${revision} --prefix ann/`);
      assert.equal(await contents(kv, ""), []);
    } finally {
      kv.close();
      await server.kill("SIGKILL");
    }
  },
);

test("rollback --to 0 reverses the first writes to a new store", () =>
  withLocalServer(async (server) => {
    await fill(server.kv, "", { "a/1": "1", b: "2" });
    const { exitCode, stderr } = await runKvClient(server, [
      "--timeout=60s",
      "rollback",
      "--prefix=a/",
      "--to=0",
    ]);
    assert.is(exitCode, 0, stderr);
    assert.equal(await contents(server.kv, ""), ["b=2"]);
  }));

test("a rollback in batches finishes although its history is compacted meanwhile", () =>
  withLocalServer(async (server) => {
    const old = await fill(server.kv, "compacted/", numbered(2_500));
    const before = await contents(server.kv, "compacted/");
    await server.kv.deleteRange({ prefix: "compacted/" });
    const { revision } = await server.kv.put("other", "");
    const { exitCode, stderr } = await beforeFirstTransaction(
      () => server.kv.compact(revision),
      () => runKvClient(server, ["--timeout=60s", "rollback", "--prefix=compacted/", `--to=${old}`]),
    );
    assert.is(exitCode, 0, stderr);
    assert.equal(await contents(server.kv, "compacted/"), before);
  }));

test.run();
