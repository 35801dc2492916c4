import type { Raft } from "../../../raft/index.ts";
import type { KvHeader } from "../../gen/kv.ts";
import type { Membership } from "../members/membership.ts";
import type { StateMachine } from "../state/state-machine.ts";

export interface AnswerHeaderParts {
  readonly membership: Pick<Membership, "clusterId" | "self">;
  readonly raft: Pick<Raft, "term">;
  readonly machine: Pick<StateMachine, "revision">;
}

/** Builds the header with which every response to a client begins. */
export function answerHeader({ membership, raft, machine }: AnswerHeaderParts): KvHeader {
  return {
    cluster: membership.clusterId,
    server: membership.self.server,
    term: raft.term,
    revision: machine.revision,
  };
}
