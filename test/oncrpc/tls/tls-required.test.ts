/** A server that requires client certificates serves no caller without one, whatever the transport. */

import { X509Certificate } from "node:crypto";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  AuthStat,
  duplexStream,
  memoryTransport,
  RpcClient,
  RpcDeniedError,
  RpcUdpClient,
  streamTransport,
  type TlsServerOptions,
  tcpTransport,
  unixTransport,
} from "../../../src/oncrpc/index.ts";
import { bytes } from "../../support/bytes.ts";
import { CERTIFICATE_TOOLS_MISSING } from "../../support/certificates.ts";
import { ECHO, NULL } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { joinStreams } from "../../support/joined-streams.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { loopback, TlsEcho, trusted } from "../../support/tls-echo.ts";

const LACK = lackOf(CERTIFICATE_TOOLS_MISSING);
const A = bytes("61");
const REQUESTS: Partial<TlsServerOptions>[] = [{ clientCertificates: "required" }, { requestCert: true }];

async function withPlaintextClients(
  { server, address }: TlsEcho,
  use: (client: RpcClient | RpcUdpClient) => Promise<void>,
): Promise<void> {
  const path = join(scratchDirectory(), "socket");
  await server.listenUnix(path);
  const up = new PassThrough();
  const down = new PassThrough();
  server.serve(duplexStream(joinStreams(up, down)));
  const clients = [
    new RpcClient(tcpTransport(address)),
    new RpcUdpClient(await server.listenUdp()),
    new RpcClient(unixTransport(path)),
    new RpcClient(streamTransport(duplexStream(joinStreams(down, up)))),
    new RpcClient(memoryTransport((stream) => server.serve(stream))),
  ];
  try {
    for (const client of clients) await use(client);
  } finally {
    for (const client of clients) client.close();
  }
}

async function isDenied(client: RpcClient | RpcUdpClient): Promise<void> {
  assert.is((await failureOfClass(RpcDeniedError, client.call(ECHO, A))).authStat, AuthStat.AUTH_TOOWEAK);
  await failureOfClass(RpcDeniedError, client.call(NULL, undefined));
}

testThatNeeds(
  LACK,
  "plaintext calls are denied, also after a renewal, and the probe is answered",
  async () => {
    const me = trusted().issue();
    const renewal = () => ({ ...loopback(), ca: trusted().cert });
    for (const request of REQUESTS)
      for (const require of [undefined, null as never])
        await TlsEcho.serve(
          async (echo) => {
            await withPlaintextClients(echo, isDenied);
            assert.match(JSON.stringify(echo.outcomes[0]), "without requesting TLS, and is denied");
            assert.equal(await echo.client(me).call(ECHO, A), A);
            await withPlaintextClients(echo, isDenied);
          },
          { ...request, require, renewal },
        );
  },
);

testThatNeeds(
  LACK,
  "require: false serves plaintext calls, but no TLS client without a certificate",
  async () => {
    for (const request of REQUESTS)
      await TlsEcho.serve(
        async (echo) => {
          await withPlaintextClients(echo, async (client) => assert.equal(await client.call(ECHO, A), A));
          assert.is(
            await echo
              .client()
              .call(ECHO, A)
              .catch(({ code }) => code),
            "TLS_FAILED",
          );
        },
        { ...request, require: false },
      );
  },
);

testThatNeeds(LACK, "a stream that brings its own TLS session needs a certificate too", () =>
  TlsEcho.serve(
    async ({ server }) => {
      const clientWith = (peerCertificate: X509Certificate | undefined): RpcClient => {
        const tls = { protocol: "TLSv1.3", cipher: "TLS_AES_256_GCM_SHA384", peerCertificate };
        return new RpcClient(memoryTransport((stream) => server.serve(Object.assign(stream, { tls }))));
      };
      const anonymous = clientWith(undefined);
      await isDenied(anonymous).finally(() => anonymous.close());
      const known = clientWith(new X509Certificate(trusted().issue().cert));
      assert.equal(await known.call(ECHO, A).finally(() => known.close()), A);
    },
    { clientCertificates: "required" },
  ),
);

test.run();
