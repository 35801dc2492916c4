import { withInherited } from "../base/with-inherited.ts";
import { KvClient, type KvClientOptions } from "../kv/client/kv-client.ts";
import { certificates } from "../kv/platform/certs/transport.ts";
import { EmbeddedServerError } from "./errors.ts";

export type EmbeddedClientOptions = Omit<KvClientOptions, "servers">;

/** The clients that a server or cluster has created, and closes when it is closed. */
export class Clients {
  private readonly clients: KvClient[] = [];
  private readonly certs: string | undefined;
  private isClosed = false;

  /** @param certs  the directory of the certificate for clients that are created without a transport */
  constructor(certs?: string) {
    this.certs = certs;
  }

  create(servers: readonly string[], options: EmbeddedClientOptions | undefined): KvClient {
    if (this.isClosed) throw new EmbeddedServerError("CLOSED", "cannot create a client after close()");
    const given = withInherited(options ?? {}, ["transport", "certs"]);
    const certs = given.certs === undefined ? this.certs : undefined;
    const transport = given.transport ?? (certs === undefined ? undefined : certificates(certs));
    const client = new KvClient({ ...given, ...(transport !== undefined && { transport }), servers });
    this.clients.push(client);
    return client;
  }

  close(): void {
    this.isClosed = true;
    for (const client of this.clients.splice(0)) client.close();
  }
}
