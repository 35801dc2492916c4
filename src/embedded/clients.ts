import { withInherited } from "../base/with-inherited.ts";
import { KvClient, type KvClientOptions } from "../kv/client/kv-client.ts";
import { EmbeddedServerError } from "./errors.ts";

export type EmbeddedClientOptions = Omit<KvClientOptions, "servers">;

/** The clients that a server or cluster has created, and closes when it is closed. */
export class Clients {
  private readonly clients: KvClient[] = [];
  private isClosed = false;

  create(servers: readonly string[], options: EmbeddedClientOptions | undefined): KvClient {
    if (this.isClosed) throw new EmbeddedServerError("CLOSED", "cannot create a client after close()");
    const client = new KvClient({ ...withInherited(options ?? {}, ["transport"]), servers });
    this.clients.push(client);
    return client;
  }

  close(): void {
    this.isClosed = true;
    for (const client of this.clients.splice(0)) client.close();
  }
}
