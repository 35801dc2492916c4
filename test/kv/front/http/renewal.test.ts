/** A keep-alive HTTPS client moves to its renewed certificate. */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { Agent, request } from "node:https";
import { connect } from "node:tls";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { reconnectAtMs } from "../../../../src/kv/front/http/renewal.ts";
import { plain, writeReply } from "../../../../src/kv/front/http/reply.ts";
import { HttpServer } from "../../../../src/kv/front/http/server.ts";
import { HTTP_IDLE_TIMEOUT_MS } from "../../../../src/kv/front/policy.ts";
import { CertificateDirectory } from "../../../../src/kv/platform/certs/directory.ts";
import { warningPeriodMs } from "../../../../src/kv/platform/certs/validity.ts";
import { Authority, CERTIFICATE_TOOLS_MISSING, certificateFolder } from "../../../support/certificates.ts";
import { freePorts } from "../../../support/free-ports.ts";
import { lackOf, testThatNeeds } from "../../../support/needs.ts";

const HOUR_MS = 3_600_000;
const LACK = lackOf(CERTIFICATE_TOOLS_MISSING);

test("a connection ends before the warnings and the expiry, but is reused between them", () => {
  for (const expiryMs of [HOUR_MS, 24 * HOUR_MS, 365 * 24 * HOUR_MS]) {
    const validity = { validFrom: new Date(0).toISOString(), validTo: new Date(expiryMs).toISOString() };
    const certificate = validity as X509Certificate;
    const warningMs = expiryMs - warningPeriodMs(certificate);
    assert.ok(reconnectAtMs(certificate, 0) > expiryMs * 0.8);
    assert.ok(reconnectAtMs(certificate, 0) + HTTP_IDLE_TIMEOUT_MS < warningMs);
    assert.is(reconnectAtMs(certificate, warningMs) - warningMs, 32_000);
    assert.ok(reconnectAtMs(certificate, expiryMs - 1) + HTTP_IDLE_TIMEOUT_MS < expiryMs);
  }
});

class Bench {
  readonly authority = new Authority();
  readonly client = this.authority.issue();
  readonly answered: string[] = [];
  port = 0;
  lapse: string | undefined;
  endingFirst: X509Certificate | undefined;

  async run(use: () => Promise<void>): Promise<void> {
    const { authority } = this;
    const folder = certificateFolder(
      "server",
      authority.issue({ altNames: "IP:127.0.0.1", keyUsages: "serverAuth,clientAuth" }),
      authority.cert,
    );
    this.port = (await freePorts(1))[0]!;
    const server = await HttpServer.listen(
      {
        address: { host: "127.0.0.1", port: this.port },
        certificates: new CertificateDirectory(folder, "server"),
        onError: (error) => this.answered.push(String(error)),
      },
      {
        answer: async ({ path }) => {
          this.answered.push(path);
          return plain(200, "ok");
        },
        refusal: (_request, { code, status, headers }) => ({ ...plain(status, code), headers }),
        send: (asked, reply) => writeReply(asked, [], reply),
        lapseOf: () => this.lapse,
        endingFirstOf: () => this.endingFirst,
      },
    );
    await use().finally(() => server.close());
  }

  /** Returns the status and the Connection header. */
  async ask(agent: Agent, body?: Buffer): Promise<string> {
    const options = { host: "127.0.0.1", port: this.port, agent, ca: this.authority.cert, method: "PUT" };
    const sending = request(options).end(body);
    const [[response]] = await Promise.all([once(sending, "response"), once(sending, "finish")]);
    await response.toArray();
    return `${response.statusCode} ${response.headers.connection}`;
  }
}

testThatNeeds(LACK, "the 403 for an untrusted certificate closes the connection, after any upload", () => {
  const bench = new Bench();
  return bench.run(async () => {
    const agent = new Agent({ keepAlive: true, cert: bench.client.cert, key: bench.client.key });
    assert.is(await bench.ask(agent), "200 keep-alive");
    bench.lapse = "its certificate has expired";
    assert.is(await bench.ask(agent, Buffer.alloc(8 << 20)), "403 close");
    assert.is(await bench.ask(new Agent({ keepAlive: true })), "403 close");
  });
});

testThatNeeds(LACK, "a chain that is about to expire closes the connection, and loses no response", () => {
  const bench = new Bench();
  const { cert, key } = bench.client;
  bench.endingFirst = new X509Certificate(bench.authority.issue({ valid: [0, Date.now() + 60_000] }).cert);
  return bench.run(async () => {
    assert.is(await bench.ask(new Agent({ keepAlive: true, cert, key })), "200 close");
    bench.answered.length = 0;
    const socket = connect({ host: "127.0.0.1", port: bench.port, ca: bench.authority.cert, cert, key });
    socket.write("PUT /pipelined HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n".repeat(3));
    const text = (await socket.toArray()).join("");
    assert.match(text, /connection: close/i);
    assert.is(text.match(/HTTP\/1.1 200/g)!.length, bench.answered.length);
  });
});

test.run();
