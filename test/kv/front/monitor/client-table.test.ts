import { X509Certificate } from "node:crypto";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { makeCertificate } from "../../../../src/cli/kv-client/certs/make-certificate.ts";
import { ClientActivity } from "../../../../src/kv/front/monitor/client-activity.ts";
import { clientName } from "../../../../src/kv/front/monitor/client-name.ts";
import { ClientTable, type ListedConnection } from "../../../../src/kv/front/monitor/client-table.ts";
import { CLIENT_KEPT_MS, CLIENTS_KEPT } from "../../../../src/kv/front/policy.ts";
import { KV_CLIENTS_MAX, kvClientsOkCodec } from "../../../../src/kv/gen/kv.ts";
import { encodeXdr } from "../../../../src/xdr/index.ts";

class Bench {
  nowMs = 0;
  readonly table = new ClientTable({ nowMs: () => this.nowMs });

  connect(connection: ListedConnection, calls: number): ListedConnection {
    this.table.add(
      connection,
      Object.assign(new ClientActivity(), { calls, served: calls, bytes: 100 * calls }),
    );
    return connection;
  }

  /** Lets time pass, and returns each client's address, connections and rates. */
  after(ms: number): string[] {
    this.nowMs += ms;
    this.table.check();
    return this.table
      .list()
      .clients.map(
        (row) => `${row.address} ${row.rpcConnections} ${row.callsPerSecond} ${row.bytesPerSecond}`,
      );
  }
}

async function connectionOf(user: string, days: number): Promise<ListedConnection> {
  const { certificate } = await makeCertificate({ kind: "client", user, groups: [] }, days);
  return {
    peer: "a:1",
    tls: { protocol: "", cipher: "", peerCertificate: new X509Certificate(certificate) },
  };
}

test("rates include closed connections and then fade, and a departed client stays for a day", () => {
  const bench = new Bench();
  bench.connect({ peer: "a:1" }, 10);
  bench.connect({ peer: "a:2" }, 20);
  bench.table.remove(bench.connect({ peer: "[::1]:1" }, 60));
  assert.equal(bench.after(10_000), ["[::1] 0 6 600", "a 2 3 300"]);
  assert.equal(bench.after(5_000), ["[::1] 0 4 400", "a 2 2 200"]);
  assert.equal(bench.after(5_000), ["a 2 0 0", "[::1] 0 0 0"]);
  assert.equal(bench.after(CLIENT_KEPT_MS), ["a 2 0 0"]);
});

test("a client whose calls are refused has their rate, and comes before a quieter one", () => {
  const bench = new Bench();
  bench.connect({ peer: "quiet:1" }, 10);
  bench.table.add({ peer: "failing:1" }, Object.assign(new ClientActivity(), { calls: 100, refusals: 100 }));
  assert.equal(bench.after(10_000), ["failing 1 10 0", "quiet 1 1 100"]);
});

test("a silent connection is listed only while it is open, and another server's is never listed", () => {
  const bench = new Bench();
  bench.connect({ peer: "server:1", isKept: true }, 5);
  const silent = bench.connect({ peer: "a:1" }, 0);
  assert.equal(bench.after(1), ["a 1 0 0"]);
  bench.table.remove(silent);
  assert.equal(bench.after(1), []);
});

test("the table and its response stay bounded while addresses come and go", () => {
  const bench = new Bench();
  bench.connect({ peer: "steady:1" }, 2);
  for (let at = 0; at < CLIENTS_KEPT + 500; at++)
    bench.table.remove(bench.connect({ peer: `host${at}:1` }, 1));
  const { clients, omitted } = bench.table.list();
  assert.is(bench.table.use.used, CLIENTS_KEPT);
  assert.equal(
    [clients[0]!.address, clients.length, omitted],
    ["steady", KV_CLIENTS_MAX, CLIENTS_KEPT - KV_CLIENTS_MAX],
  );
});

test("a replaced certificate is shown only while a connection uses it", async () => {
  const bench = new Bench();
  const connections = [await connectionOf("ann", 1), await connectionOf("ann", 30)];
  for (const connection of connections) bench.connect(connection, 1);
  for (const connection of connections) {
    assert.is(
      bench.table.list().clients[0]!.certificateEndMs,
      Date.parse(connection.tls!.peerCertificate!.validTo),
    );
    bench.table.remove(connection);
  }
});

test("a long name fits the response, and control characters are escaped for the log", async () => {
  const bench = new Bench();
  bench.connect(await connectionOf("é".repeat(300), 1), 1);
  assert.match(Buffer.from(encodeXdr(kvClientsOkCodec, bench.table.list())).toString(), "é...");
  assert.is(clientName(await connectionOf("a\n\u009b\u202e", 1)), 'user "a\\n\\u009b\\u202e" at a');
});

test("plain text has its own row, also beside TLS without a certificate from the same address", () => {
  const bench = new Bench();
  bench.table.remove(bench.connect({ peer: "a:1" }, 2));
  bench.connect({ peer: "a:2", tls: { protocol: "", cipher: "", peerCertificate: undefined } }, 1);
  assert.equal(
    bench.table.list().clients.map(({ tls, absentMs }) => ({ tls, isConnected: absentMs === 0 })),
    [
      { tls: false, isConnected: false },
      { tls: true, isConnected: true },
    ],
  );
});

test.run();
