import {
  type HostPort,
  RpcClient,
  type RpcClientOptions,
  RpcServer,
  type RpcServerOptions,
  type TlsClientOptions,
  type TlsOutcome,
  type TlsServerOptions,
  tlsTransport,
} from "../../src/oncrpc/index.ts";
import { Authority, type Certified } from "./certificates.ts";
import { ECHO, echoService } from "./echo-service.ts";
import { withStoppedTime } from "./stopped-time.ts";

const LOOPBACK = "DNS:localhost,IP:127.0.0.1";

let authority: Authority | undefined;
let certified: Certified | undefined;

/** The authority that all sides trust; made when it is first needed. */
export function trusted(): Authority {
  authority ??= new Authority("Trusted");
  return authority;
}

/** What a server on the loopback address shows. */
export function loopback(): Certified {
  certified ??= trusted().issue({ commonName: "server", altNames: LOOPBACK });
  return certified;
}

/** A server of ECHO that offers TLS, and what it needs to be called. */
export class TlsEcho {
  readonly server: RpcServer;
  readonly outcomes: TlsOutcome[] = [];
  private readonly clients: RpcClient[] = [];

  private constructor(tls: Partial<TlsServerOptions>, options: Partial<RpcServerOptions>) {
    this.server = new RpcServer({
      services: [echoService()],
      ...options,
      tls: {
        ...loopback(),
        ca: trusted().cert,
        onOutcome: (outcome) => this.outcomes.push(outcome),
        ...tls,
      },
    });
  }

  /** Listens while `use` runs. */
  static async serve(
    use: (echo: TlsEcho) => Promise<void>,
    tls: Partial<TlsServerOptions> = {},
    options: Partial<RpcServerOptions> = {},
  ): Promise<void> {
    const echo = new TlsEcho(tls, options);
    await echo.server.listen();
    try {
      await use(echo);
    } finally {
      for (const client of echo.clients) client.close();
      await echo.server.close();
    }
  }

  /** The same while time stands still, but for what `pass` lets go by. */
  static serveInStoppedTime(
    use: (echo: TlsEcho, pass: (ms: number) => void) => Promise<void>,
    tls: Partial<TlsServerOptions> = {},
    options: Partial<RpcServerOptions> = {},
  ): Promise<void> {
    return TlsEcho.serve((echo) => withStoppedTime((pass) => use(echo, pass)), tls, options);
  }

  get address(): { host: string; port: number } {
    if (this.server.address === undefined) throw new Error("the server is closed");
    return this.server.address;
  }

  /**
   * A client that requires TLS, and trusts the server.
   * @param by  reaches it there
   */
  client(
    tls: Partial<TlsClientOptions> = {},
    options: RpcClientOptions = {},
    by: HostPort = this.address,
  ): RpcClient {
    const transport = tlsTransport(by, {
      prog: ECHO.prog,
      vers: ECHO.vers,
      ca: trusted().cert,
      ...tls,
    });
    const client = new RpcClient(transport, options);
    this.clients.push(client);
    return client;
  }

  /** Why handshakes failed, oldest first. */
  get failures(): string[] {
    return this.outcomes.flatMap((one) => (one.outcome === "failed" ? [one.reason] : []));
  }
}
