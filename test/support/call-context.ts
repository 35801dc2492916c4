import type { CallContext } from "../../src/oncrpc/procedure.ts";

/** The context of a call that nobody made: of a caller without a name, who waits for its reply and never hangs up. */
export function callContext(given: Partial<CallContext> = {}): CallContext {
  return {
    transport: "stream",
    peer: "test",
    remote: undefined,
    signal: new AbortController().signal,
    tls: undefined,
    xid: 1,
    credential: { flavor: "none" },
    caller: undefined,
    argBytes: new Uint8Array(0),
    onGone: () => () => {},
    noReply: () => {},
    ...given,
  };
}
