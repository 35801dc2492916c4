import type { CallContext, CallOptions, Procedure, RpcCaller, RpcSender, RpcService } from "./procedure.ts";

/** A call, as an {@link Interceptor} sees it. */
export interface InterceptedCall {
  readonly procedure: Procedure<unknown, unknown>;
  readonly args: unknown;
  /** On a client. */
  readonly options?: CallOptions | undefined;
  /** On a server. */
  readonly context?: CallContext | undefined;
}

/**
 * Runs around calls, on clients and on servers alike. It may call `next` with other arguments or options, several times,
 * or not at all. What it returns or throws is the outcome of the call.
 */
export type Interceptor = (
  call: InterceptedCall,
  next: (call: InterceptedCall) => Promise<unknown>,
) => Promise<unknown>;

/** A caller whose calls, those without a reply too, go through `interceptor`. The owner of `caller` closes it. */
export function interceptCaller(
  caller: RpcCaller & RpcSender,
  interceptor: Interceptor,
): RpcCaller & RpcSender {
  const through =
    (method: "call" | "send") =>
    async (procedure: InterceptedCall["procedure"], args: unknown, options?: CallOptions): Promise<never> =>
      interceptor({ procedure, args, options }, async (call) =>
        method === "call"
          ? caller.call(call.procedure, call.args, call.options)
          : caller.send(call.procedure, call.args, call.options),
      ) as Promise<never>;
  return { timeoutMs: caller.timeoutMs, call: through("call"), send: through("send") };
}

/** A service whose handlers run inside `interceptor`. Calls that are denied, or do not decode, never get so far. */
export function interceptService(service: RpcService, interceptor: Interceptor): RpcService {
  const rows = [...service.procedures].map(([proc, row]) => {
    const next = async ({ args, context }: InterceptedCall): Promise<unknown> => row.handler(args, context!);
    const handler = (args: unknown, context: CallContext): Promise<unknown> =>
      interceptor({ procedure: row.procedure, args, context }, next);
    return [proc, { ...row, handler }] as const;
  });
  return { ...service, procedures: new Map(rows) };
}
