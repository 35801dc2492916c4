import type { KvHeader } from "../../gen/kv.ts";
import type { HandlerContext } from "./context.ts";

/** Builds the header with which every response to a client begins. */
export function answerHeader({
  membership,
  raft,
  machine,
}: Pick<HandlerContext, "membership" | "raft" | "machine">): KvHeader {
  return {
    cluster: membership.clusterId,
    server: membership.self.server,
    term: raft.term,
    revision: machine.revision,
  };
}
