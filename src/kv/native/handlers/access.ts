import { KvStatus } from "../../gen/kv.ts";
import type { KvHandlers } from "../../protocol/handlers.ts";
import { anonymousIdentity } from "../../protocol/model/access.ts";
import { answerHeader } from "./answer-header.ts";
import type { HandlerContext } from "./context.ts";

/** Returns the handlers that list permissions, as of this server's applied index. */
export function accessAnswers(parts: HandlerContext): Pick<KvHandlers, "access" | "whoami" | "identity"> {
  return {
    access: () => {
      const { version: rightsVersion, all: rights } = parts.machine.access;
      return {
        header: answerHeader(parts),
        result: { status: KvStatus.KV_OK, ok: { rightsVersion, rights } },
      };
    },
    identity: () => ({
      header: answerHeader(parts),
      result: { status: KvStatus.KV_OK, ok: anonymousIdentity(parts.machine.access) },
    }),
    whoami: () => ({
      header: answerHeader(parts),
      result: { status: KvStatus.KV_OK, ok: parts.machine.access.of(new Set()) },
    }),
  };
}
