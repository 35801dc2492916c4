import type { CallReservation, ConnectionTurns } from "../../oncrpc/connection-budget.ts";
import { openReplyWhenReady, type Reply } from "../../oncrpc/late-result.ts";
import type { CallContext, RpcService } from "../../oncrpc/procedure.ts";
import { encodeXdr } from "../../xdr/index.ts";
import { KV_PROGRAM, KV_V1 } from "../gen/kv.ts";
import { type ArgsOf, type KvName, NAMES, PROCEDURES, type ResOf } from "./procedures.ts";

/**
 * The call context that an engine's handler receives. A write appends `argBytes`, its encoded arguments, to the log.
 */
export interface KvContext extends Pick<CallContext, "peer" | "onGone" | "argBytes"> {
  /** The caller's TLS session. It is omitted for a forwarded call, and for a server's own call. */
  readonly tls?: CallContext["tls"];
  /**
   * The version of the permissions against which a forwarding server authorized the call (see `Command`). It is omitted
   * if this server received and authorized the call itself.
   */
  readonly rightsVersion?: number;
  /** The user of a forwarded write's client certificate. */
  readonly user?: string | undefined;
  /** A long poll that writes calls `executed` before it starts to wait, so that other calls can enter the engine. */
  readonly reservation?: Pick<CallReservation, "executed" | "onRelease"> | undefined;
  /** The budget of the caller's connection, which also identifies it. It is omitted for a server's own call. */
  readonly budget?: { readonly turns?: Pick<ConnectionTurns, "isThrottled"> } | undefined;
}

/** An engine's handlers, one for each KV procedure. Use `callHandler` to call them within the process. */
export type KvHandlers = {
  readonly [N in KvName]: (
    args: ArgsOf<N>,
    context: KvContext,
  ) => Reply<ResOf<N>> | PromiseLike<Reply<ResOf<N>>>;
};

// biome-ignore lint/suspicious/noExplicitAny: the procedures differ in their types; each is consistent in itself
export type AnyHandler = (args: any, context: KvContext) => unknown;

/** Builds a full set of handlers by calling `make` for each procedure. */
export function handlersFrom(make: (name: KvName) => AnyHandler): KvHandlers {
  return Object.fromEntries(NAMES.map((name) => [name, make(name)])) as KvHandlers;
}

/** The dispatch table of these handlers. */
export function kvService(handlers: KvHandlers): RpcService {
  const rows = NAMES.map((name) => ({ procedure: PROCEDURES[name].call, handler: handlers[name] }));
  const procedures = new Map(rows.map((row) => [row.procedure.proc, row]));
  return { name: "KV_V1", prog: KV_PROGRAM, vers: KV_V1, procedures };
}

/** The `peer` of the calls that a server makes to itself. */
export const THIS_SERVER = "this server";

/**
 * Calls a handler within the process and returns its decoded result. Permissions are not checked.
 * @param caller  the context of the original caller. Default: the server itself
 */
export async function callHandler<N extends KvName>(
  handlers: Pick<KvHandlers, N>,
  name: N,
  args: ArgsOf<N>,
  caller: Omit<KvContext, "argBytes"> = { peer: THIS_SERVER, onGone: () => () => {} },
): Promise<ResOf<N>> {
  const { call } = PROCEDURES[name];
  const context = { ...caller, argBytes: encodeXdr(call.args, args) };
  return openReplyWhenReady(call.result, (await handlers[name](args, context)) as Reply<ResOf<N>>);
}
