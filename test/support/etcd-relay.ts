import * as grpc from "@grpc/grpc-js";
import { MEMBER_LIST, MEMBER_STATUS, type Method, RANGE, TXN } from "../../src/kv/etcd/protocol.ts";

/** The protobuf tag of `StatusResponse.version`. */
const VERSION_TAG = 0x12;

/** A gRPC proxy for etcd's reads and transactions. It can change its target without closing its connections. */
export class EtcdRelay {
  url = "";
  /** The version to report in place of etcd's own. */
  version: string | undefined;
  /** The error to return instead of forwarding a request. */
  failure: Error | undefined;
  /** Called with each request before it is forwarded. */
  onRequest: (method: string, request: Buffer) => unknown = () => {};
  private readonly server = new grpc.Server();
  private target: InstanceType<typeof grpc.Client> | undefined;

  static async listen(targetPort: number): Promise<EtcdRelay> {
    const relay = new EtcdRelay();
    relay.redirect(targetPort);
    for (const method of [RANGE, TXN, MEMBER_STATUS, MEMBER_LIST]) relay.forward(method);
    const port = await new Promise((resolve, reject) =>
      relay.server.bindAsync("127.0.0.1:0", grpc.ServerCredentials.createInsecure(), (error, bound) =>
        error === null ? resolve(bound) : reject(error),
      ),
    );
    relay.url = `http://127.0.0.1:${port}`;
    return relay;
  }

  redirect(port: number): void {
    this.target?.close();
    this.target = new grpc.Client(`127.0.0.1:${port}`, grpc.credentials.createInsecure(), {
      "grpc.enable_http_proxy": 0,
    });
  }

  close(): void {
    this.server.forceShutdown();
    this.target?.close();
    this.target = undefined;
  }

  private forward({ path }: Pick<Method<unknown, unknown>, "path">): void {
    const unchanged = (bytes: Buffer): Buffer => bytes;
    const edit = (bytes: Buffer): Buffer => {
      if (path !== MEMBER_STATUS.path || this.version === undefined) return bytes;
      // In protobuf, the last occurrence of a field wins.
      return Buffer.concat([bytes, Buffer.of(VERSION_TAG, this.version.length), Buffer.from(this.version)]);
    };
    const handle = async (
      { request }: { request: Buffer },
      respond: (error: Error | null, response?: Buffer) => void,
    ): Promise<void> => {
      await this.onRequest(path.split("/").at(-1)!, request);
      if (this.failure !== undefined) return respond(this.failure);
      this.target?.makeUnaryRequest(path, unchanged, edit, request, respond);
    };
    this.server.register(path, handle, unchanged, unchanged, "unary");
  }
}
