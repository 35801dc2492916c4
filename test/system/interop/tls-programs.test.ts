/**
 * RPC-with-TLS (RFC 9289), judged by others: the programs of OpenSSL and GnuTLS at one end, tshark on the way, and libtirpc
 * as a server that has never heard of it. GnuTLS is what shakes hands for NFS on Linux.
 */
import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_PROGRAM, KvV1Client } from "../../../src/kv/gen/kv.ts";
import {
  RpcClient,
  RpcTransportError,
  type TlsClientOptions,
  type TlsServerOptions,
  tlsTransport,
} from "../../../src/oncrpc/index.ts";
import { Bundles } from "../../support/bundle.ts";
import { bytes, concat, hex } from "../../support/bytes.ts";
import { CERTIFICATE_TOOLS_MISSING } from "../../support/certificates.ts";
import { run as runChild } from "../../support/child-programs.ts";
import { echoCall, echoReply, xidOf } from "../../support/echo-messages.ts";
import { ECHO } from "../../support/echo-service.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOfClass } from "../../support/failure.ts";
import { freePorts } from "../../support/free-ports.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { pcapOf } from "../../support/pcap.ts";
import { PipedProgram } from "../../support/piped-program.ts";
import { isInstalled, runProgram, ServerProcess } from "../../support/program.ts";
import { record } from "../../support/raw-peer.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { StartTlsRelay } from "../../support/starttls-relay.ts";
import { compileGenerated, compileProgram, missingCPackages, rpcgen } from "../../support/stock-rpcgen.ts";
import type { PassedBytes } from "../../support/tcp-proxy.ts";
import { loopback, TlsEcho, trusted } from "../../support/tls-echo.ts";

/** Debian has it where only root looks. */
const RPCINFO = ["rpcinfo", "/usr/sbin/rpcinfo", "/sbin/rpcinfo"].find((path) =>
  isInstalled("sh", ["-c", `command -v ${path}`]),
);
const HERE = dirname(fileURLToPath(import.meta.url));
const OPENSSL = lackOf(CERTIFICATE_TOOLS_MISSING);
const GNUTLS = lackOf([
  ...CERTIFICATE_TOOLS_MISSING,
  ...(isInstalled("gnutls-cli", ["--version"]) ? [] : ["gnutls-bin"]),
]);
const TSHARK = lackOf([
  ...CERTIFICATE_TOOLS_MISSING,
  ...(isInstalled("tshark", ["--version"]) ? [] : ["tshark"]),
]);

/** Bytes that a program that reads lines, or looks for commands, would trip over. */
const DATA = Buffer.from("hello\nQ\n\r\0\n\x1a\x04R\n");
const CALL = record(echoCall(2, DATA));
const REPLY = Buffer.from(record(echoReply(2, DATA)));

/** Lets a program that knows nothing of RPC begin TLS with a server of ours. */
async function judgeServer(
  tls: Partial<TlsServerOptions>,
  program: (port: string) => [string, ...string[]],
  judge: (client: PipedProgram, echo: TlsEcho) => Promise<void>,
): Promise<void> {
  await TlsEcho.serve(async (echo) => {
    const relay = await StartTlsRelay.forClients(echo.address);
    const [command, ...args] = program(String(relay.address.port));
    const client = new PipedProgram(command, args);
    try {
      client.send(CALL);
      await judge(client, echo);
    } finally {
      await client.kill();
      await relay.close();
    }
  }, tls);
}

function sClient(port: string, ...more: readonly string[]): [string, ...string[]] {
  const trust = ["-CAfile", trusted().certFile, "-verify_return_error", "-verify_hostname", "localhost"];
  return ["openssl", "s_client", "-quiet", "-connect", `127.0.0.1:${port}`, ...trust, ...more];
}

function gnutlsCli(port: string, ...more: readonly string[]): [string, ...string[]] {
  const only13 = "--priority=NORMAL:-VERS-ALL:+VERS-TLS1.3";
  const log = `--logfile=${join(scratchDirectory(), "gnutls.log")}`;
  return ["gnutls-cli", `--x509cafile=${trusted().certFile}`, only13, log, "-p", port, ...more, "localhost"];
}

/** The call came back, and the server knows whose it was. */
async function isServed(client: PipedProgram, echo: TlsEcho): Promise<void> {
  // GnuTLS's program writes an empty line or two of its own first.
  await eventually("the reply comes", () => client.received.includes(REPLY) || undefined);
  const callers = echo.outcomes.map(
    (one) => one.outcome === "secured" && one.session.peerCertificate?.subject,
  );
  assert.equal(callers, ["CN=other-program"]);
}

async function isRefused(client: PipedProgram, echo: TlsEcho): Promise<void> {
  await client.untilEnded();
  assert.not.ok(client.received.includes(REPLY));
  assert.is(echo.server.stats.tlsHandshakes, 0);
  assert.is(echo.failures.length, 1);
}

testThatNeeds(OPENSSL, "openssl s_client calls our server, with certificates on both sides", () => {
  const { certFile, keyFile } = trusted().issue({ commonName: "other-program" });
  const program = (port: string) => sClient(port, "-alpn", "sunrpc", "-cert", certFile, "-key", keyFile);
  return judgeServer({ clientCertificates: "required" }, program, isServed);
});

testThatNeeds(GNUTLS, "gnutls-cli calls our server, with certificates on both sides", () => {
  const { certFile, keyFile } = trusted().issue({ commonName: "other-program" });
  const files = [`--x509certfile=${certFile}`, `--x509keyfile=${keyFile}`];
  const program = (port: string) => gnutlsCli(port, "--alpn=sunrpc", ...files);
  return judgeServer({ clientCertificates: "required" }, program, isServed);
});

testThatNeeds(
  OPENSSL,
  "openssl s_client without ALPN, with TLS 1.2, or without the certificate that is required, is refused",
  async () => {
    await judgeServer({}, (port) => sClient(port), isRefused);
    await judgeServer({}, (port) => sClient(port, "-alpn", "h2"), isRefused);
    await judgeServer(
      {},
      (port) => sClient(port, "-alpn", "sunrpc", "-tls1_2"),
      async (client, echo) => {
        await isRefused(client, echo);
        assert.match(client.errors, "alert protocol version");
      },
    );
    await judgeServer(
      { clientCertificates: "required" },
      (port) => sClient(port, "-alpn", "sunrpc"),
      isRefused,
    );
  },
);

testThatNeeds(
  GNUTLS,
  "gnutls-cli is refused without ALPN, or without a required client certificate",
  async () => {
    await judgeServer({}, (port) => gnutlsCli(port), isRefused);
    await judgeServer(
      { clientCertificates: "required" },
      (port) => gnutlsCli(port, "--alpn=sunrpc"),
      isRefused,
    );
  },
);

/** Lets our client call a server that is `openssl s_server`, for which the test answers by hand. */
async function judgeClient(
  serverArgs: readonly string[],
  tls: Partial<TlsClientOptions>,
  judge: (client: RpcClient, server: PipedProgram) => Promise<void>,
): Promise<void> {
  const [port] = await freePorts(1);
  const { certFile, keyFile } = loopback();
  const own = ["-cert", certFile, "-key", keyFile, "-CAfile", trusted().certFile];
  const server = new PipedProgram("openssl", [
    "s_server",
    "-quiet",
    "-accept",
    `127.0.0.1:${port}`,
    ...own,
    ...serverArgs,
  ]);
  await eventually("s_server listens", () => canConnect(port!));
  const relay = await StartTlsRelay.forServer({ host: "127.0.0.1", port: port! });
  const program = { prog: ECHO.prog, vers: ECHO.vers, ca: trusted().cert };
  const client = new RpcClient(tlsTransport(relay.address, { ...program, ...tls }));
  try {
    await judge(client, server);
  } finally {
    client.close();
    await relay.close();
    await server.kill();
  }
}

function canConnect(port: number): Promise<true> {
  return new Promise((resolve, reject) => {
    const socket = connect(port, "127.0.0.1");
    socket.once("error", reject);
    socket.once("connect", () => {
      socket.destroy();
      resolve(true);
    });
  });
}

testThatNeeds(
  OPENSSL,
  "our client calls through openssl s_server, and shows the certificate that it requires",
  () => {
    const me = trusted().issue({ commonName: "us" });
    const required = ["-alpn", "sunrpc", "-Verify", "1", "-verify_return_error"];
    return judgeClient(required, me, async (client, server) => {
      const connected = client.connect();
      const nullCall = await server.receive(44);
      assert.is(
        hex(nullCall.subarray(8)),
        "00000000 00000002 20000e40 00000003 00000000 00000000 00000000 00000000 00000000",
      );
      const empty = bytes("00000001 00000000 00000000 00000000 00000000");
      server.send(record(concat(nullCall.subarray(4, 8), empty)));
      await connected;
      const call = client.call(ECHO, DATA);
      const expected = echoCall(0, DATA).slice(4);
      const received = (await server.receive(44 + 8 + expected.length)).subarray(44 + 4);
      assert.is(hex(received.subarray(4)), hex(expected));
      server.send(record(echoReply(xidOf(received), DATA)));
      assert.equal(Buffer.from(await call), DATA);
      assert.match(server.errors, /CN ?= ?us/);
    });
  },
);

testThatNeeds(
  OPENSSL,
  "our client refuses an s_server without ALPN, with TLS 1.2, or whose certificate it cannot check",
  async () => {
    for (const [args, tls, expected] of [
      [[], {}, /ALPN `sunrpc`/],
      [["-alpn", "sunrpc", "-tls1_2"], {}, /TLS 1\.3/],
      [["-alpn", "sunrpc"], { ca: [] }, /no trusted authority has signed it/],
      [["-alpn", "sunrpc", "-Verify", "1", "-verify_return_error"], {}, /requires? a certificate/],
    ] as const)
      await judgeClient(args, tls, async (client, server) => {
        const error = await failureOfClass(RpcTransportError, client.call(ECHO, DATA));
        assert.is(error.code, "TLS_FAILED");
        assert.is(error.sent, false);
        assert.match(error.message, expected);
        assert.is(server.received.indexOf(DATA), -1);
      });
  },
);

/** Makes one call over TLS with certificates on both sides, and prints what went by; run where Node notes the session's keys. */
const ONE_CALL = `
  import { ECHO } from "./support/echo-service.ts";
  import { TcpProxy } from "./support/tcp-proxy.ts";
  import { TlsEcho, trusted } from "./support/tls-echo.ts";
  import { until } from "./support/until.ts";
  await TlsEcho.serve(async (echo) => {
    const proxy = await TcpProxy.listen(echo.address.port);
    const client = echo.client(trusted().issue(), {}, { host: proxy.host, port: proxy.port });
    await client.call(ECHO, Buffer.from("hello"));
    client.close();
    await until(() => echo.server.stats.connections === 0, "the connection is gone");
    await proxy.close();
    console.log(JSON.stringify(proxy.passed.map(({ from, bytes }) => [from, Buffer.from(bytes).toString("hex")])));
  }, { clientCertificates: "required" });
`;

testThatNeeds(
  TSHARK,
  "tshark reads the probe, its answer, the handshake, and with its keys the calls; and complains of nothing",
  async () => {
    const keys = join(scratchDirectory(), "keys.log");
    const script = await Bundles.ofScript(ONE_CALL, join(HERE, "..", ".."));
    const { stdout, stderr } = await runChild([process.execPath, `--tls-keylog=${keys}`, script]);
    assert.match(stdout, /^\[/, stderr);
    const passed = (JSON.parse(stdout) as [PassedBytes["from"], string][]).map(([from, data]) => ({
      from,
      bytes: bytes(data),
    }));
    // The first two go by in plaintext.
    const probe = await tshark(passed.slice(0, 2), "rpc", [
      "-T",
      "fields",
      ...fields("rpc.msgtyp", "rpc.auth.flavor", "rpc.state_accept"),
    ]);
    assert.equal(probe, ["0\t7,0\t", "1\t0\t0"]);
    const withKeys = ["-o", `tls.keylog_file:${keys}`];
    const rest = passed.slice(2);
    const handshake = await tshark(rest, "tls", [
      ...withKeys,
      "-Y",
      "tls.handshake",
      "-T",
      "fields",
      ...fields("tls.handshake.extensions_alpn_str", "tls.handshake.extensions.supported_version"),
    ]);
    // ClientHello, and what the server answers: both say sunrpc and TLS 1.3.
    assert.equal(handshake.slice(0, 2), ["sunrpc\t0x0304", "sunrpc\t0x0304"]);
    const followed = await tshark(rest, "tls", [...withKeys, "-q", "-z", "follow,tls,raw,0"]);
    const messages = followed.map((line) => line.trim()).filter((line) => /^[0-9a-f]+$/.test(line));
    assert.is(messages.length, 4);
    const data = Buffer.from("hello");
    const withoutXid = (message: string): string => message.slice(0, 8) + message.slice(16);
    const plain = (message: Uint8Array): string => withoutXid(Buffer.from(record(message)).toString("hex"));
    assert.equal(messages.slice(2).map(withoutXid), [plain(echoCall(0, data)), plain(echoReply(0, data))]);
    const alerts = await tshark(rest, "tls", [
      ...withKeys,
      "-Y",
      "tls.alert_message",
      "-T",
      "fields",
      ...fields("tls.alert_message.desc"),
    ]);
    assert.is(alerts[0], "0");
    for (const [part, as] of [
      [passed.slice(0, 2), "rpc"],
      [rest, "tls"],
    ] as const)
      assert.equal(
        await tshark(part, as, [...withKeys, "-Y", "_ws.malformed || _ws.expert.severity >= 0x600000"]),
        [],
      );
  },
);

function fields(...names: readonly string[]): string[] {
  return names.flatMap((name) => ["-e", name]);
}

async function tshark(
  passed: readonly PassedBytes[],
  as: string,
  args: readonly string[],
): Promise<string[]> {
  const file = join(scratchDirectory(), "capture.pcap");
  writeFileSync(file, pcapOf(passed, 9001));
  const dissect = ["-d", `tcp.port==9001,${as}`, "-o", "rpc.dissect_unknown_programs:TRUE"];
  const { exitCode, stdout, stderr } = await runProgram("tshark", ["-n", "-r", file, ...dissect, ...args]);
  assert.is(exitCode, 0, stderr);
  return stdout.split("\n").filter((line) => line !== "");
}

testThatNeeds(
  lackOf(missingCPackages()),
  "a server of libtirpc denies AUTH_TLS: not called with require, in plaintext with try",
  async () => {
    const directory = scratchDirectory();
    const generated = rpcgen(join(HERE, "..", "..", "..", "idl", "kv.x"), directory);
    const objects = compileGenerated([generated.xdr, generated.dispatch], directory);
    const server = new ServerProcess(compileProgram(join(HERE, "c", "kv-server.c"), objects, directory), []);
    try {
      const port = Number(await server.prints(/^\d+$/m));
      const client = (mode: "require" | "try"): RpcClient =>
        new RpcClient(tlsTransport({ host: "127.0.0.1", port }, { prog: KV_PROGRAM, vers: 1, mode }));
      const strict = client("require");
      const error = await failureOfClass(RpcTransportError, new KvV1Client(strict).null());
      assert.is(error.code, "TLS_UNAVAILABLE");
      assert.match(error.message, /the server does not offer it: AUTH_TLS probe: denied: AUTH_REJECTEDCRED/);
      const lenient = client("try");
      await new KvV1Client(lenient).null();
      assert.is(lenient.tls, undefined);
      for (const one of [strict, lenient]) one.close();
    } finally {
      await server.kill();
    }
  },
);

testThatNeeds(
  lackOf([...CERTIFICATE_TOOLS_MISSING, ...(RPCINFO === undefined ? ["rpcbind"] : [])]),
  "rpcinfo, which has no TLS, is told by a server that requires it that its credential is too weak",
  () =>
    TlsEcho.serve(
      async (echo) => {
        const { port } = echo.address;
        const address = `127.0.0.1.${port >> 8}.${port & 0xff}`;
        const flags = ["-a", address, "-T", "tcp", String(ECHO.prog), String(ECHO.vers)];
        const { exitCode, stderr } = await runProgram(RPCINFO!, flags);
        assert.is(exitCode, 1);
        assert.match(stderr, /Authentication error; why = Client credential too weak/);
      },
      { require: true },
    ),
);

test.run();
