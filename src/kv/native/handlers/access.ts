import { KvStatus } from "../../gen/kv.ts";
import type { KvHandlers } from "../../protocol/handlers.ts";
import { anonymousIdentity } from "../../protocol/model/access.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { type AnswerHeaderParts, answerHeader } from "./answer-header.ts";

export interface AccessAnswerParts extends AnswerHeaderParts {
  readonly machine: StateMachine;
}

/** Returns the handlers that list permissions, as of this server's applied index. */
export function accessAnswers(parts: AccessAnswerParts): Pick<KvHandlers, "access" | "whoami" | "identity"> {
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
