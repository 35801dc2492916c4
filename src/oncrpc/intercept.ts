import { checkOptions, type OptionTable, pickOptions } from "../base/options.ts";
import {
  CALL_NAMES,
  type CallContext,
  type CallOptions,
  type Procedure,
  type RpcCaller,
  type RpcSender,
  type RpcService,
  SEND_NAMES,
} from "./procedure.ts";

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

type Next = Parameters<Interceptor>[1];

/**
 * Returns a caller that passes all calls, including one-way calls, through `interceptor`. You must still close
 * `caller`.
 */
export function interceptCaller(
  caller: RpcCaller & RpcSender,
  interceptor: Interceptor,
): RpcCaller & RpcSender {
  const passCall: Next = async ({ procedure, args, options }) => caller.call(procedure, args, options);
  // An interceptor may set a timeout or a signal for every call, although a one-way call waits for no reply.
  const passOneWay: Next = async ({ procedure, args, options }) =>
    caller.send(procedure, args, options && pickOptions(options, SEND_NAMES));
  const through =
    (next: Next, names: OptionTable) =>
    async (procedure: InterceptedCall["procedure"], args: unknown, options?: CallOptions): Promise<never> => {
      checkOptions(options, names);
      return interceptor({ procedure, args, options }, next) as Promise<never>;
    };
  return {
    timeoutMs: caller.timeoutMs,
    call: through(passCall, CALL_NAMES),
    send: through(passOneWay, SEND_NAMES),
  };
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
