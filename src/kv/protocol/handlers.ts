import { openReply, type Reply } from "../../oncrpc/late-result.ts";
import type { CallContext, RpcService } from "../../oncrpc/procedure.ts";
import { encodeXdr } from "../../xdr/index.ts";
import { KV_PROGRAM, KV_V1 } from "../gen/kv.ts";
import { type ArgsOf, type KvName, NAMES, PROCEDURES, type ResOf } from "./procedures.ts";

/** All that an engine may know of a call. `argBytes` are what a write puts into the log. */
export interface KvContext extends Pick<CallContext, "peer" | "onGone" | "argBytes"> {
  /** See `Command`. Default: this server was called, and has looked at its own rights. */
  readonly rightsVersion?: number;
  /** A long poll that writes calls `executed` before it starts to wait, so that other calls can enter the engine. */
  readonly reservation?: { executed(): void } | undefined;
}

/** The KV program, as an engine answers it. Use `callHandler` to get a result in the same process. */
export type KvHandlers = {
  readonly [N in KvName]: (
    args: ArgsOf<N>,
    context: KvContext,
  ) => Reply<ResOf<N>> | PromiseLike<Reply<ResOf<N>>>;
};

// biome-ignore lint/suspicious/noExplicitAny: the procedures differ in their types; each is consistent in itself
export type AnyHandler = (args: any, context: KvContext) => unknown;

/** Handlers for all procedures, made one by one from what is declared of them. */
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

/** @param caller  on whose behalf. Default: the server's own; no rights are checked either way. */
export async function callHandler<N extends KvName>(
  handlers: Pick<KvHandlers, N>,
  name: N,
  args: ArgsOf<N>,
  caller: Omit<KvContext, "argBytes"> = { peer: THIS_SERVER, onGone: () => () => {} },
): Promise<ResOf<N>> {
  const { call } = PROCEDURES[name];
  const context = { ...caller, argBytes: encodeXdr(call.args, args) };
  return openReply(call.result, (await handlers[name](args, context)) as Reply<ResOf<N>>);
}
