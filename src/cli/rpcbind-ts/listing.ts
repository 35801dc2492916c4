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

/** Keeps a `kv_server` registered with the local rpcbind while it listens. */
export class RpcbindListing {
  private readonly say: (text: string) => void;
  private registering: Promise<RpcbindRegistration> | undefined;

  constructor(say: (text: string) => void) {
    this.say = say;
  }

  /** Registers the server's listen address. Rejects with a `KvServerError` (`NOT_REGISTERED`) on failure. */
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

  /** Removes the registration. A failure is logged, not thrown. */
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

/** Returns the registrations for a listen address. `::` also accepts IPv4, so it is registered for both families. */
function programsAt(address: HostPort): ServedProgram[] {
  const program = { prog: KV_PROGRAM, vers: KV_V1 };
  if (!isIPv6(address.host)) return [{ ...program, netid: "tcp", at: address }];
  const overIpv6 = { ...program, netid: "tcp6", at: address };
  if (address.host !== "::") return [overIpv6];
  return [overIpv6, { ...program, netid: "tcp", at: { host: "0.0.0.0", port: address.port } }];
}
