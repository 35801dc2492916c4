import type { CallContext, CallOptions, Procedure, RpcCaller, RpcSender, RpcService } from "./procedure.ts";

/** A call, as an {@link Interceptor} sees it. */
export interface InterceptedCall {
  readonly procedure: Procedure<unknown, unknown>;
  readonly args: unknown;
  /** The options of the call. They are set only on a client. */
  readonly options?: CallOptions | undefined;
  /** The context of the call. It is set only on a server. */
  readonly context?: CallContext | undefined;
}

/**
 * A function that wraps calls on a client or a server. It may call `next` with different arguments or options,
 * more than once, or not at all. Its result or error becomes the outcome of the call.
 */
export type Interceptor = (
  call: InterceptedCall,
  next: (call: InterceptedCall) => Promise<unknown>,
) => Promise<unknown>;

/**
 * Returns a caller that passes all calls, including one-way calls, through `interceptor`. You must still close
 * `caller`.
 */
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

/**
 * Returns a service whose handlers run inside `interceptor`. Calls that are denied or cannot be decoded do not
 * reach it.
 */
export function interceptService(service: RpcService, interceptor: Interceptor): RpcService {
  const rows = [...service.procedures].map(([proc, row]) => {
    // This is not an async function, which would wrap the handler's promise in a second one.
    const next = ({ args, context }: InterceptedCall): Promise<unknown> => {
      try {
        return Promise.resolve(row.handler(args, context!));
      } catch (error) {
        return Promise.reject(error);
      }
    };
    const handler = (args: unknown, context: CallContext): Promise<unknown> =>
      interceptor({ procedure: row.procedure, args, context }, next);
    return [proc, { ...row, handler }] as const;
  });
  return { ...service, procedures: new Map(rows) };
}
