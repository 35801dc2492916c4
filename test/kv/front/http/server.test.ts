import { once } from "node:events";
import { get as getPlain, type IncomingMessage } from "node:http";
import { Agent, type AgentOptions, get } from "node:https";
import { connect } from "node:net";
import type { TLSSocket } from "node:tls";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { plain, valueReply, writeReply } from "../../../../src/kv/front/http/reply.ts";
import { HttpServer, type HttpService } from "../../../../src/kv/front/http/server.ts";
import { CertificateDirectory } from "../../../../src/kv/platform/certs/directory.ts";
import {
  Authority,
  CERTIFICATE_TOOLS_MISSING,
  certificateFolder,
  type Wish,
} from "../../../support/certificates.ts";
import { freePorts } from "../../../support/free-ports.ts";
import { lackOf, testThatNeeds } from "../../../support/needs.ts";
import { PLANTED, plantOnce, throwing } from "../../../support/planted-error.ts";

type Answerer = HttpService["answer"];

/** @param use  gets the port, and the errors that were reported */
async function serve(
  answer: Answerer,
  certificates: CertificateDirectory | undefined,
  use: (port: number, errors: unknown[]) => Promise<void>,
  send: HttpService["send"] = (request, reply) => writeReply(request, [], reply),
): Promise<void> {
  const address = { host: "127.0.0.1", port: (await freePorts(1))[0]! };
  const errors: unknown[] = [];
  const server = await HttpServer.listen(
    { address, certificates, onError: (error) => errors.push(error) },
    {
      answer,
      refusal: (_request, { code, status }) => plain(status, code),
      send,
      lapseOf: () => undefined,
      endingFirstOf: () => undefined,
    },
  );
  try {
    await use(address.port, errors);
  } finally {
    await server.close();
  }
}

const ok: Answerer = async () => plain(200, "ok");

test("connections that say nothing do not keep a probe out", () =>
  serve(ok, undefined, async (port) => {
    const silent = Array.from({ length: 100 }, () => connect(port, "127.0.0.1").on("error", () => {}));
    try {
      await Promise.all(silent.map((socket) => once(socket, "connect")));
      assert.is(await (await fetch(`http://127.0.0.1:${port}/livez`)).text(), "ok\n");
    } finally {
      for (const socket of silent) socket.destroy();
    }
  }));

test("an idle connection stays open for longer than a proxy keeps it", () =>
  serve(ok, undefined, async (port) => {
    assert.is((await fetch(`http://127.0.0.1:${port}/`)).headers.get("keep-alive"), "timeout=120");
  }));

test("a value of any size keeps its bytes, and does not keep the rest of its buffer", () => {
  const memory = Uint8Array.from({ length: 300_000 }, (_, at) => at);
  const answer: Answerer = async ({ path }) => valueReply({}, memory.subarray(1, 1 + Number(path.slice(1))));
  return serve(answer, undefined, async (port) => {
    for (const bytes of [0, 8, 256, 2_048, 2_049, 299_999]) {
      const value = memory.subarray(1, 1 + bytes);
      assert.equal(await (await fetch(`http://127.0.0.1:${port}/${bytes}`)).bytes(), value);
      const { body } = valueReply({}, value);
      assert.is(body instanceof Uint8Array && body.buffer === memory.buffer, bytes === 299_999);
    }
  });
});

test("a small reply is complete at once, so nothing waits for it", async () => {
  let sending: Promise<void> | undefined | "not sent" = "not sent";
  const send: HttpService["send"] = (request, reply) => {
    sending = writeReply(request, [], reply);
    return sending;
  };
  await serve(
    ok,
    undefined,
    async (port) => void (await (await fetch(`http://127.0.0.1:${port}/`)).text()),
    send,
  );
  assert.is(sending, undefined);
});

test("RFC 9112 §3.2.2: a request may name a whole URL", () =>
  serve(
    async ({ path }) => plain(path === "/livez" ? 200 : 404, ""),
    undefined,
    async (port) => {
      const [response] = await once(
        getPlain({ host: "127.0.0.1", port, path: "http://localhost/livez", agent: false }),
        "response",
      );
      assert.is(response.resume().statusCode, 200);
    },
  ));

test("an error in making an answer, or in sending it, fails that request and is reported; a bad path is not", () => {
  const answer: Answerer = async ({ path }) =>
    path === "/throw" ? throwing() : plain(Number(path.slice(1)), "");
  return serve(answer, undefined, async (port, errors) => {
    const statusOf = (path: string): Promise<unknown> =>
      once(getPlain({ host: "127.0.0.1", port, path, agent: false }), "response").then(
        ([response]) => response.resume().statusCode,
        ({ code }) => code,
      );
    assert.is(await statusOf("/throw"), 500);
    assert.is(await statusOf("/1000"), "ECONNRESET");
    assert.is(await statusOf("*["), 400);
    assert.is(await statusOf("/200"), 200);
    assert.equal(errors.map(String), [
      "Error: planted",
      "RangeError [ERR_HTTP_INVALID_STATUS_CODE]: Invalid status code: 1000",
    ]);
  });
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
  const answer: Answerer = async () => plain(200, "known");
  await serve(answer, new CertificateDirectory(path, "server"), async (port) => {
    for (const _ of ["at first", "after a renewal"]) {
      assert.equal(await askTwice(port, { ca }), ["new DENIED", "new DENIED"]);
      assert.equal(await askTwice(port, { ca, cert, key }), ["new known", "new known"]);
      certificateFolder("server", authority.issue(SERVER), ca, path);
    }
  });
});

testThatNeeds(
  LACK,
  "an error while new certificates are taken up is reported, and the connection served",
  () => {
    const authority = new Authority();
    const ca = authority.cert;
    const folder = new CertificateDirectory(
      certificateFolder("server", authority.issue(SERVER), ca),
      "server",
    );
    return serve(ok, folder, async (port, errors) => {
      certificateFolder("server", authority.issue(SERVER), ca, folder.path);
      plantOnce(folder, "read");
      assert.equal(await askTwice(port, { ca }), ["new DENIED", "new DENIED"]);
      assert.equal(errors, [PLANTED]);
    });
  },
);

test("RFC 9112 §9.6: a client that sends its whole body before it reads still gets the rejection", () =>
  serve(
    async () => plain(413, "too large"),
    undefined,
    async (port) => {
      const body = Buffer.alloc(8 << 20);
      const socket = connect(port, "127.0.0.1");
      socket.write(
        `PUT / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: ${body.length}\r\n\r\n`,
      );
      await once(socket.end(body), "finish");
      assert.match((await socket.toArray()).join(""), "HTTP/1.1 413");
    },
  ));

test.run();
