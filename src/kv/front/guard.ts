import { seeResult } from "../../oncrpc/late-result.ts";
import type { CallContext, CallObserver, RpcService, ServiceProcedure } from "../../oncrpc/procedure.ts";
import type { KvStatus } from "../gen/kv.ts";
import type { Touched } from "../protocol/procedure-row.ts";
import { type KvName, nameOf, PROCEDURES } from "../protocol/procedures.ts";
import { statusOfAnswer } from "../protocol/refusal.ts";

/**
 * Called once with the outcome of a call, whether or not the caller is still waiting.
 * @param status the response's status, or undefined if the call failed without a response
 * @param outcome the response, as an object or in XDR, or otherwise the error
 */
export type CallEnd = (status: KvStatus | undefined, outcome: unknown) => void;

/** Inspects each client call at the server that received it, even if another server answers it. */
export interface Guard {
  /** Runs before the handler, and may return a callback for the outcome. Throws `CallRefusal` to reject the call. */
  begin(name: KvName, touched: Touched, context: CallContext, args: unknown): CallEnd | undefined;
}

/** Wraps the KV service so that a guard runs before each call. Forwarded calls were checked by the first server. */
export function guarded(service: RpcService, guard: Guard): RpcService {
  return withHandlers(service, (proc, { handler }) => {
    const name = nameOf(proc)!;
    const touches = PROCEDURES[name].touches as (args: unknown) => Touched;
    return (args, context) => {
      const end = guard.begin(name, touches(args), context, args);
      return end === undefined ? handler(args, context) : answerSeen(() => handler(args, context), end);
    };
  });
}

/** Wraps the KV service so that each call is observed once, at the server that the client has called. */
export function observed(service: RpcService, observerOf: (name: KvName) => CallObserver): RpcService {
  return withHandlers(service, (proc, { handler }) => {
    const observer = observerOf(nameOf(proc)!);
    return (args, context) => {
      context.observe?.(observer);
      return handler(args, context);
    };
  });
}

async function answerSeen(answer: () => unknown, onEnd: CallEnd): Promise<unknown> {
  let hasEnded = false;
  // A late result can be computed more than once.
  const end: CallEnd = (status, outcome) => {
    if (!hasEnded) onEnd(status, outcome);
    hasEnded = true;
  };
  const failed = (error: unknown): void => end(undefined, error);
  let answered: unknown;
  try {
    answered = await answer();
  } catch (error) {
    failed(error);
    throw error;
  }
  return seeResult(answered, (result) => end(statusOfAnswer(result), result), failed);
}

/** Returns a service that delegates each call to `current()`, which changes when a server joins its cluster. */
export function following(current: () => RpcService): RpcService {
  return withHandlers(current(), (proc) => {
    let service: RpcService | undefined;
    let handler: AnyRow["handler"];
    return (args, context) => {
      const now = current();
      if (now !== service) {
        service = now;
        handler = now.procedures.get(proc)!.handler;
      }
      return handler(args, context);
    };
  });
}

// biome-ignore lint/suspicious/noExplicitAny: the rows differ in their types; each is consistent in itself
type AnyRow = ServiceProcedure<any, any>;

/** Returns a copy of the service in which `handlerOf` supplies each procedure's handler. */
export function withHandlers(
  service: RpcService,
  handlerOf: (proc: number, row: AnyRow) => AnyRow["handler"],
): RpcService {
  const rows = [...service.procedures].map(([proc, row]): [number, AnyRow] => [
    proc,
    { ...row, handler: handlerOf(proc, row) },
  ]);
  return { ...service, procedures: new Map(rows) };
}
