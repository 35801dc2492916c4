import { isIPv6 } from "node:net";
import { KV_PROGRAM, KV_V1 } from "../../kv/gen/kv.ts";
import { KvServerError } from "../../kv/platform/server-error.ts";
import {
  type HostPort,
  RpcBindingError,
  type RpcbindRegistration,
  RpcTransportError,
  registerWithRpcbind,
  type ServedProgram,
} from "../../oncrpc/index.ts";

/** Has rpcbind tell others where a `kv_server` is, from when it listens to when it stops. */
export class RpcbindListing {
  private readonly say: (text: string) => void;
  private registering: Promise<RpcbindRegistration> | undefined;

  constructor(say: (text: string) => void) {
    this.say = say;
  }

  /**
   * @param address  where the server listens
   * @throws KvServerError `NOT_REGISTERED`
   */
  async begin(address: HostPort): Promise<void> {
    this.registering = registerWithRpcbind(programsAt(address));
    try {
      await this.registering;
    } catch (error) {
      if (!(error instanceof RpcTransportError || error instanceof RpcBindingError)) throw error;
      const advice =
        error instanceof RpcTransportError
          ? "start rpcbind, or omit --rpcbind"
          : "only one server per machine can be registered: omit --rpcbind for the others";
      throw new KvServerError("NOT_REGISTERED", `${error.message}; ${advice}`, error);
    }
    this.say(`registered with rpcbind as program ${KV_PROGRAM} version ${KV_V1}`);
  }

  /** Never fails, but reports what went wrong. */
  async end(): Promise<void> {
    const registration = await this.registering?.catch(() => undefined);
    if (registration === undefined) return;
    try {
      await registration.unregister();
      this.say("unregistered");
    } catch (error) {
      this.say(`cannot unregister from rpcbind: ${(error as Error).message}`);
    }
  }
}

/** A server that listens on all addresses of IPv6 does so on those of IPv4, too. */
function programsAt(address: HostPort): ServedProgram[] {
  const program = { prog: KV_PROGRAM, vers: KV_V1 };
  if (!isIPv6(address.host)) return [{ ...program, netid: "tcp", at: address }];
  const overIpv6 = { ...program, netid: "tcp6", at: address };
  if (address.host !== "::") return [overIpv6];
  return [overIpv6, { ...program, netid: "tcp", at: { host: "0.0.0.0", port: address.port } }];
}
