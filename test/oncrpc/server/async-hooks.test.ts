/** Untyped programs may pass an async function for any hook. An unhandled rejection would end this test file. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  AuthStat,
  GssCaller,
  memoryStreamPair,
  RpcClient,
  RpcServer,
  streamTransport,
  type TlsOutcome,
} from "../../../src/oncrpc/index.ts";
import { CERTIFICATE_TOOLS_MISSING } from "../../support/certificates.ts";
import { ECHO, echoService } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { FakeGss } from "../../support/fake-gss.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { TlsEcho, trusted } from "../../support/tls-echo.ts";
import { until } from "../../support/until.ts";

const LACK = lackOf(CERTIFICATE_TOOLS_MISSING);
const DATA = Uint8Array.of(1);
const FAULT = new Error("the hook failed");
const rejecting = (): never => Promise.reject(FAULT) as never;

function connectTo(server: RpcServer): RpcClient {
  const [near, far] = memoryStreamPair();
  server.serve(far);
  return new RpcClient(streamTransport(near));
}

testThatNeeds(LACK, "rejections of renewal and onConnectStep are reported", async () => {
  const errors: unknown[] = [];
  const onConnectionError = (error: unknown): void => void errors.push(error);
  const onConnectStep = (step: number): void => (step === 0 ? rejecting() : undefined);
  await TlsEcho.serve(
    (echo) => echo.client({}, { onConnectStep, onConnectionError }).connect(),
    { renewal: rejecting },
    { onConnectionError },
  );
  assert.equal(errors, [FAULT, FAULT]);
});

testThatNeeds(LACK, "the identity from an async renewal serves later handshakes", async () => {
  const identity = trusted().issue({ commonName: "second", altNames: "IP:127.0.0.1" });
  let subject: string | undefined;
  const onOutcome = (outcome: TlsOutcome): void => {
    if (outcome.outcome === "secured") subject = outcome.session.peerCertificate?.subject;
  };
  const connectTwice = async (echo: TlsEcho): Promise<void> => {
    await echo.client().connect();
    await echo.client({ onOutcome }).connect();
  };
  await TlsEcho.serve(connectTwice, { renewal: () => Promise.resolve(identity) as never });
  assert.is(subject, "CN=second");
});

testThatNeeds(LACK, "an unusable renewal causes one warning, and the previous identity stays", async () => {
  const warnings: string[] = [];
  const onWarning = ({ message }: Error): void => void warnings.push(message);
  process.on("warning", onWarning);
  const connectTwice = async (echo: TlsEcho): Promise<void> => {
    await echo.client().connect();
    await echo.client().connect();
  };
  const renewal = (): never => Promise.resolve({ cert: "damaged", key: "damaged" }) as never;
  await TlsEcho.serve(connectTwice, { renewal }).finally(() => process.off("warning", onWarning));
  assert.is(warnings.filter((warning) => warning.includes("renewed TLS identity was rejected")).length, 1);
});

test("a rejection of accept or initiate fails only the call", async () => {
  const server = new RpcServer({
    services: [echoService()],
    gss: { accept: rejecting },
    authenticate: () => AuthStat.AUTH_OK,
  });
  const rpc = connectTo(server);
  for (const initiate of [rejecting, () => new FakeGss(true, { name: "alice" })])
    await failureOfClass(
      Error,
      new GssCaller(rpc, { prog: ECHO.prog, vers: ECHO.vers, initiate }).call(ECHO, DATA),
    );
  await rpc.call(ECHO, DATA);
  rpc.close();
  await server.close();
});

test("a handler's rejection is reported after its connection has closed", async () => {
  const errors: unknown[] = [];
  const service = echoService(async () => {
    server.closeConnections(() => "closed by the test");
    throw FAULT;
  });
  const server: RpcServer = new RpcServer({
    services: [service],
    onHandlerError: (error) => errors.push(error),
  });
  await failureOfClass(Error, connectTo(server).call(ECHO, DATA));
  await until(() => errors.length > 0, "the error is reported");
  assert.equal(errors, [FAULT]);
  await server.close();
});

test.run();
