/** Both sides of a refused connection name the reason, the file and the remedy. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { makeCertificate } from "../../../../src/cli/kv-client/certs/make-certificate.ts";
import { realClock } from "../../../../src/kv/front/real-ports.ts";
import { ServerCertificates } from "../../../../src/kv/front/server-certificates.ts";
import { KV_ALARM_CERTIFICATE } from "../../../../src/kv/gen/kv.ts";
import { CertificateDirectory, type CertificateRole } from "../../../../src/kv/platform/certs/directory.ts";
import { CertificateError } from "../../../../src/kv/platform/certs/errors.ts";
import { certificates } from "../../../../src/kv/platform/certs/transport.ts";
import { type ClientTransport, type HostPort, RpcClient, RpcServer } from "../../../../src/oncrpc/index.ts";
import {
  Authority,
  CERTIFICATE_TOOLS_MISSING,
  type Certified,
  type Wish,
} from "../../../support/certificates.ts";
import { ECHO, echoService } from "../../../support/echo-service.ts";
import { eventually } from "../../../support/eventually.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { lackOf, testThatNeeds } from "../../../support/needs.ts";
import { RawPeer } from "../../../support/raw-peer.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { probeCall } from "../../../support/tls-peer.ts";

const LACK = lackOf(CERTIFICATE_TOOLS_MISSING);
const SERVER: Wish = { altNames: "IP:127.0.0.1", keyUsages: "serverAuth,clientAuth" };
const realNow = Date.now;

/** Sets the clock that our own checks read. OpenSSL keeps the real time, as another machine would. */
function setClock(day?: string): void {
  Date.now = day === undefined ? realNow : () => Date.parse(day);
}
test.after.each(() => setClock());

function folder(
  role: CertificateRole,
  { cert, key }: Certified,
  ca: string,
  path = scratchDirectory(),
): string {
  writeFileSync(join(path, "ca.crt"), ca);
  writeFileSync(join(path, `${role}.crt`), cert);
  writeFileSync(join(path, `${role}.key`), key);
  return path;
}

/** A certificate from an intermediate authority, followed by that authority's. */
function through(authority: Authority, wish?: Wish): Certified {
  const issued = authority.issue(wish);
  return { ...issued, cert: issued.cert + authority.cert };
}

interface Served {
  readonly own: ServerCertificates;
  readonly address: HostPort;
  /** Resolves with "served", or with the error's message. */
  call(transport: (server: HostPort) => ClientTransport): Promise<string>;
  firstLine(): Promise<string>;
}

async function serve(directory: string, use: (served: Served) => Promise<void>, limits = {}): Promise<void> {
  const lines: string[] = [];
  const own = new ServerCertificates(
    { directory, takesPlain: false },
    "127.0.0.1:1",
    { after: realClock.after, nowMs: () => Date.now() },
    (event) => event.kind === "callerNotTrusted" && lines.push(event.message),
  );
  const server = new RpcServer({ services: [echoService()], tls: own.serving, limits });
  const address = await server.listen({ host: "127.0.0.1", port: 0 });
  const call: Served["call"] = (transport) => {
    const rpc = new RpcClient(transport(address));
    return rpc
      .call(ECHO, Buffer.from("a"))
      .then(
        () => "served",
        ({ message }: Error) => message,
      )
      .finally(() => rpc.close());
  };
  try {
    await use({ own, address, call, firstLine: () => eventually("the server logs a line", () => lines[0]) });
  } finally {
    await server.close();
  }
}

testThatNeeds(LACK, "a client from an authority that the server lacks is told which one to add", () => {
  const [old, next] = [new Authority("Old"), new Authority("New")];
  return serve(
    folder("server", through(old.delegate("Servers"), SERVER), old.cert),
    async ({ call, firstLine }) => {
      const line = await call(certificates(folder("client", next.issue(), old.cert + next.cert)));
      assert.match(line, /client\.crt: it is signed by "CN=New".*"CN=Old".*to the server's ca\.crt/);
      assert.match(await firstLine(), /not signed by \S+ca\.crt.*copy/);
    },
  );
});

for (const [valid, day, ofClient, ofServer] of [
  ["formerly", "2020-12-31", /expired by the server's clock.*2021-01-01.*2020-12-31/, /has expired/],
  ["later", "2098-01-02", /not valid yet by the server's clock.*2098-01-01.*2098-01-02/, /not valid yet/],
] as const)
  testThatNeeds(LACK, `a client whose clock says ${day} is told that the clocks differ`, async () => {
    setClock("2019-01-01");
    const { certificate: cert, key } = await makeCertificate({ kind: "authority", name: "Root" }, 36_500);
    setClock();
    const root = new Authority("Root", undefined, { cert, key, certFile: "", keyFile: "" });
    const shown = through(root.delegate("Servers"), SERVER);
    return serve(folder("server", shown, root.cert), async ({ call, firstLine }) => {
      setClock(day);
      const line = await call(certificates(folder("client", root.issue({ valid }), root.cert)));
      setClock();
      assert.match(line, ofClient);
      assert.match(line, /client\.crt.*compare the clocks/);
      assert.match(await firstLine(), ofServer);
      assert.match(await firstLine(), /client\.crt/);
    });
  });

testThatNeeds(LACK, "an expired intermediate authority is named, and counts as ending first", () => {
  const root = new Authority();
  const expired = root.issue({ commonName: "Users", isAuthority: true, valid: "formerly" });
  const path = folder("client", through(new Authority("Users", undefined, expired)), root.cert);
  return serve(folder("server", root.issue(SERVER), root.cert), async ({ call }) => {
    assert.match(await call(certificates(path)), /"CN=Users" in \S+client\.crt has expired.*2021-01-01/);
    assert.is(new CertificateDirectory(path, "client").read().endingFirst.certificate.subject, "CN=Users");
  });
});

testThatNeeds(LACK, "a server whose certificate expires while it runs says so, as its clients do", () => {
  const root = new Authority();
  setClock("2020-06-01");
  const path = folder("server", root.issue({ ...SERVER, valid: "formerly" }), root.cert);
  return serve(path, async ({ call, firstLine }) => {
    setClock();
    const line = await call(certificates(folder("client", root.issue(), root.cert)));
    assert.match(line, /the server's certificate has expired.*server\.crt/);
    assert.match(await firstLine(), /server\.crt has expired.*2021-01-01/);
  });
});

testThatNeeds(LACK, "a handshake that times out is not blamed on a certificate", () => {
  const root = new Authority();
  const stall = async ({ address, firstLine }: Served): Promise<void> => {
    const peer = await RawPeer.connect(address);
    await peer.exchange(probeCall(1));
    assert.not.match(await firstLine(), /server\.crt/);
    peer.socket.destroy();
  };
  return serve(folder("server", root.issue(SERVER), root.cert), stall, { handshakeTimeoutMs: 100 });
});

testThatNeeds(LACK, "a server with half-replaced files still calls other servers", () => {
  const root = new Authority();
  const path = folder("server", root.issue(SERVER), root.cert);
  return serve(path, async ({ own, call }) => {
    writeFileSync(join(path, "server.key"), root.issue(SERVER).key);
    assert.is(await call((server) => own.transport(server)), "served");
  });
});

testThatNeeds(LACK, "a certificate that was installed early is used once it is valid", () => {
  const root = new Authority();
  const path = folder("server", root.issue(SERVER), root.cert);
  return serve(path, async ({ own }) => {
    const early = root.issue({ ...SERVER, valid: "later" });
    folder("server", early, root.cert, path);
    assert.is(own.serving.renewal!(), undefined);
    setClock("2098-01-02");
    assert.is(own.serving.renewal!()?.cert, early.cert);
  });
});

testThatNeeds(LACK, "replacing a certificate clears the alarm without a new connection", () => {
  const root = new Authority();
  setClock("2020-12-20");
  const path = folder("server", root.issue({ ...SERVER, valid: "formerly" }), root.cert);
  return serve(path, async ({ own, call }) => {
    assert.is(own.alarms, KV_ALARM_CERTIFICATE);
    setClock();
    folder("server", root.issue(SERVER), root.cert, path);
    assert.is(own.alarms, 0);
    assert.is(await call(certificates(folder("client", root.issue(), root.cert))), "served");
  });
});

testThatNeeds(LACK, "a server that just hangs up is not said to lack TLS", async () => {
  const root = new Authority();
  const server = createServer((socket) => socket.once("data", () => socket.destroy()));
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  const { port } = server.address() as AddressInfo;
  const rpc = new RpcClient(
    certificates(folder("client", root.issue(), root.cert))({ host: "127.0.0.1", port }),
  );
  const { cause } = await failureOfClass(Error, rpc.call(ECHO, Buffer.from("a")));
  rpc.close();
  server.close();
  // KvClient does not retry after a CertificateError.
  assert.not.instance(cause, CertificateError);
});

test("a directory that cannot be searched is reported like an unreadable file", () => {
  const path = join(scratchDirectory(), "x".repeat(300));
  assert.throws(
    () => certificates(path),
    (error: unknown) => error instanceof CertificateError,
  );
});

test.run();
