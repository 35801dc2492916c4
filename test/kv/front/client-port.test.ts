/** A front end in the server's process: a `KvClient` on the port's own transport. */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { openSite } from "../../../src/cli/kv-server/http-option.ts";
import { ClientPort, type PortOptions } from "../../../src/kv/front/client-port.ts";
import type { Guard } from "../../../src/kv/front/guard.ts";
import { KV_ALARM_TLS_OFF, type KvHeader } from "../../../src/kv/gen/kv.ts";
import {
  KV_MAY_ADMINISTER,
  KV_MAY_READ,
  KV_MAY_WRITE,
  KvClient,
  KvDeniedError,
} from "../../../src/kv/index.ts";
import { KvServer } from "../../../src/kv/native/process/server.ts";
import { handlersFrom } from "../../../src/kv/protocol/handlers.ts";
import { Access } from "../../../src/kv/protocol/model/access.ts";
import { RpcAcceptedError, RpcClient, type RpcService } from "../../../src/oncrpc/index.ts";
import { boolCodec, int32Codec, voidCodec } from "../../../src/xdr/index.ts";
import { Authority, CERTIFICATE_TOOLS_MISSING, certificateFolder } from "../../support/certificates.ts";
import { ECHO, echoService } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { freePorts } from "../../support/free-ports.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const EMPTY = new Uint8Array(0);

async function startServers(authority: Authority, guard: Guard): Promise<KvServer[]> {
  const directory = scratchDirectory();
  const own = authority.issue({ altNames: "IP:127.0.0.1", keyUsages: "serverAuth,clientAuth" });
  copyFileSync(authority.certFile, join(directory, "ca.crt"));
  copyFileSync(own.certFile, join(directory, "server.crt"));
  copyFileSync(own.keyFile, join(directory, "server.key"));
  const ports = await freePorts(2);
  const addresses = ports.map((port) => `127.0.0.1:${port}`);
  return Promise.all(
    ports.map((port, at) =>
      KvServer.start({
        id: at + 1,
        host: "127.0.0.1",
        port,
        advertise: addresses[at]!,
        peers: { addresses: [addresses[1 - at]!], ids: new Map() },
        dataDir: scratchDirectory(),
        heartbeatMs: 50,
        suspectsEarly: false,
        electionTimeoutMs: 1_000,
        requestTimeoutMs: 3_000,
        connectionsLimit: 10,
        logRetainBytes: 1 << 20,
        limits: { valueBytes: 1024, rangeBytes: 1024 },
        certs: { directory, takesPlain: false },
        guards: [guard],
        onEvent: () => {},
      }),
    ),
  );
}

testThatNeeds(
  lackOf(CERTIFICATE_TOOLS_MISSING),
  "a front end calls as its own client does: rights, guards and the demand for a certificate hold, at leader and follower",
  async () => {
    const authority = new Authority();
    const seen = new Set<string>();
    const guard: Guard = {
      begin(name, _touched, { peer, tls }) {
        if (name === "put") seen.add(`${peer} ${tls?.peerCertificate?.subject}`);
        return undefined;
      },
    };
    const servers = await startServers(authority, guard);
    const clients: KvClient[] = [];
    const clientOf = ({ port }: KvServer, user?: string): KvClient => {
      const peerCertificate =
        user === undefined ? undefined : new X509Certificate(authority.issue({ commonName: user }).cert);
      const tls = peerCertificate && { protocol: "TLSv1.3", cipher: "any", peerCertificate };
      const transport = () => port.transportFor({ peer: `${user}.example:1`, tls });
      clients.push(new KvClient({ servers: ["localhost:1"], transport, timeoutMs: 30_000 }));
      return clients.at(-1)!;
    };
    const failure = (call: Promise<unknown>): Promise<unknown> => call.catch((error) => error);
    try {
      const right = { denied: false, start: EMPTY, end: EMPTY };
      await clientOf(servers[0]!, "ann").access.change({
        granted: [
          { ...right, who: "user:ann", may: KV_MAY_ADMINISTER },
          { ...right, who: "user:ann", may: KV_MAY_WRITE },
          { ...right, who: "user:bob", may: KV_MAY_READ },
        ],
      });
      for (const [at, server] of servers.entries()) {
        await clientOf(server, "ann").put("key", `at ${at}`);
        const bob = clientOf(server, "bob");
        assert.is((await bob.get("key"))?.value.toString(), `at ${at}`);
        assert.instance(await failure(bob.put("key", "of bob")), KvDeniedError);
        // This call takes no right.
        assert.instance(await failure(clientOf(server).cluster.members()), KvDeniedError);
      }
      assert.equal([...seen], ["ann.example:1 CN=ann", "bob.example:1 CN=bob"]);
    } finally {
      for (const client of clients) client.close();
      await Promise.all(servers.map((server) => server.stop()));
    }
  },
);

function portWithoutEngine(options: Partial<PortOptions>, forServers: RpcService[] = []): ClientPort {
  const defaults = { advertise: "127.0.0.1:1", connectionsLimit: 10, requestTimeoutMs: 30_000, onEvent() {} };
  return new ClientPort({ ...defaults, ...options } as PortOptions, {
    engine: "native",
    dataFiles: 0,
    forServers,
  });
}

test("a server without TLS reports once that its cluster has permissions", async () => {
  const events: string[] = [];
  const port = portWithoutEngine({ onEvent: ({ kind }) => events.push(kind) });
  const access = new Access([
    { who: "user:alice", denied: false, may: KV_MAY_ADMINISTER, start: EMPTY, end: EMPTY },
  ]);
  assert.is(port.alarms, 0);
  const rights = { access, catchUp: async () => true, header: {} as KvHeader };
  port.serve({ kv: handlersFrom(() => () => assert.unreachable()), rights });
  const transport = () => port.transportFor({ peer: "client.test:1", tls: undefined });
  const client = new KvClient({ servers: ["localhost:1"], transport, timeoutMs: 30_000 });
  try {
    for (const key of ["a", "b"])
      assert.instance(await client.get(key).catch((error: unknown) => error), KvDeniedError);
    assert.is(events.filter((kind) => kind === "certificatesMissing").length, 1);
    assert.is(port.alarms, KV_ALARM_TLS_OFF);
  } finally {
    await client.close();
    await port.close();
  }
});

testThatNeeds(
  lackOf(CERTIFICATE_TOOLS_MISSING),
  "HTTPS ignores a renewal that the RPC port rejects",
  async () => {
    const authority = new Authority();
    const directory = scratchDirectory();
    const install = (altNames: string): string =>
      certificateFolder(
        "server",
        authority.issue({ altNames, keyUsages: "serverAuth,clientAuth" }),
        authority.cert,
        directory,
      );
    install("IP:127.0.0.1");
    const port = portWithoutEngine({ certs: { directory, takesPlain: false } });
    const address = { host: "127.0.0.1", port: (await freePorts(1))[0]! };
    const settings = { address, hasApi: false, names: [], origins: [] };
    const ignore = (): void => {};
    const site = await openSite(settings, port.options, undefined, ignore, ignore, () => port);
    install("DNS:other.test");
    const socket = connect({ ...address, ca: authority.cert });
    try {
      await once(socket, "secureConnect");
      assert.is(socket.getPeerCertificate().subjectaltname, "IP Address:127.0.0.1");
    } finally {
      socket.destroy();
      await site.close();
      await port.close();
    }
  },
);

test("the port quietly rejects a bool of 4, which members could not decode from the log", async () => {
  const reports: unknown[] = [];
  const report = (event: unknown): void => void reports.push(event);
  const procedure = { ...ECHO, args: boolCodec, result: voidCodec };
  const service = { ...echoService(), procedures: new Map([[ECHO.proc, { procedure, handler() {} }]]) };
  const port = portWithoutEngine({ onEvent: report }, [service]);
  const client = new RpcClient(port.transportFor({ peer: "client.test:1", tls: undefined }));
  const send = (bool: number): Promise<void> => client.call({ ...procedure, args: int32Codec }, bool);
  process.on("warning", report);
  try {
    await send(1);
    assert.is((await failureOfClass(RpcAcceptedError, send(4))).code, "GARBAGE_ARGS");
  } finally {
    client.close();
    await port.close();
    process.off("warning", report);
  }
  assert.equal(reports, []);
});

test.run();
