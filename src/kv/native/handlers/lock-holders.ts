import { KvStatus } from "../../gen/kv.ts";
import type { KvHandlers } from "../../protocol/handlers.ts";
import { refusal } from "../../protocol/refusal.ts";
import { holdersOf } from "../state/lock-queue.ts";
import { answerHeader } from "./answer-header.ts";
import type { HandlerContext } from "./context.ts";
import { INSTALLING_SNAPSHOT } from "./pairs.ts";

/** Returns the handler that reports the limit and the holders of a lock. */
export function lockHolderAnswers(parts: HandlerContext): Pick<KvHandlers, "lockHolders"> {
  return {
    lockHolders: ({ name }) => ({
      header: answerHeader(parts),
      result: parts.machine.isInstalling
        ? refusal(KvStatus.KV_UNAVAILABLE, INSTALLING_SNAPSHOT)
        : { status: KvStatus.KV_OK, ok: holdersOf(parts.machine, name) },
    }),
  };
}
