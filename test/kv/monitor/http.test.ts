import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { Agent, type AgentOptions, get } from "node:https";
import { connect } from "node:net";
import type { TLSSocket } from "node:tls";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { CertificateFolder } from "../../../src/kv/certs/folder.ts";
import { type Answerer, HttpServer, plain } from "../../../src/kv/monitor/http.ts";
import {
  Authority,
  CERTIFICATE_TOOLS_MISSING,
  certificateFolder,
  type Wish,
} from "../../support/certificates.ts";
import { freePorts } from "../../support/free-ports.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";

test("connections that say nothing do not keep a probe out", async () => {
  const address = { host: "127.0.0.1", port: (await freePorts(1))[0]! };
  const server = await HttpServer.listen(address, async () => plain(200, "ok"));
  const silent = Array.from({ length: 100 }, () => connect(address).on("error", () => {}));
  try {
    await Promise.all(silent.map((socket) => once(socket, "connect")));
    assert.is(await (await fetch(`http://127.0.0.1:${address.port}/livez`)).text(), "ok\n");
  } finally {
    for (const socket of silent) socket.destroy();
    await server.close();
  }
});

const LACK = lackOf(CERTIFICATE_TOOLS_MISSING);
const SERVER: Wish = { altNames: "DNS:localhost", keyUsages: "serverAuth,clientAuth" };

/** Asks twice on new connections, and offers the second the session of the first, as curl and browsers do. */
async function askTwice(port: number, options: AgentOptions): Promise<string[]> {
  const agent = new Agent({ ...options, servername: "localhost" });
  const ask = async (): Promise<string> => {
    const [response] = (await once(get({ host: "127.0.0.1", port, agent }), "response")) as [IncomingMessage];
    const session = (response.socket as TLSSocket).isSessionReused() ? "resumed" : "new";
    return `${session} ${Buffer.concat(await response.toArray())}`.trim();
  };
  return [await ask(), await ask()];
}

testThatNeeds(LACK, "only a certificate makes a client known, and no session is resumed", async () => {
  const authority = new Authority();
  const ca = authority.cert;
  const { cert, key } = authority.issue({ commonName: "", altNames: "critical,DNS:web.example" });
  const path = certificateFolder("server", authority.issue(SERVER), ca);
  const port = (await freePorts(1))[0]!;
  const answer: Answerer = async ({ isKnown }) => plain(200, isKnown ? "known" : "unknown");
  const server = await HttpServer.listen(
    { host: "127.0.0.1", port },
    answer,
    new CertificateFolder(path, "server"),
  );
  const isAlwaysChecked = async (): Promise<void> => {
    assert.equal(await askTwice(port, { ca }), ["new unknown", "new unknown"]);
    assert.equal(await askTwice(port, { ca, cert, key }), ["new known", "new known"]);
  };
  try {
    await isAlwaysChecked();
    certificateFolder("server", authority.issue(SERVER), ca, path);
    await isAlwaysChecked();
  } finally {
    await server.close();
  }
});

test.run();
