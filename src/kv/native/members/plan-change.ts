import { RpcAddressError } from "../../../oncrpc/index.ts";
import type { ServerId } from "../../../raft/index.ts";
import {
  type KvAddMember,
  type KvChange,
  KvChangeKind,
  KvStatus,
  type KvUpdateMember,
} from "../../gen/kv.ts";
import { RAFT_MEMBERS_MAX, type RaftConfiguration, type RaftMember, RaftStanding } from "../../gen/raft.ts";
import { isSameEndpoint, memberAddress } from "./address.ts";
import { hasLeft, memberOf, votersOf, withChangedMember, withNewMember, withoutMember } from "./cluster.ts";

/** What the leader knows when it is asked to change the members. */
export interface Situation {
  readonly configuration: RaftConfiguration;
  readonly leader: ServerId;
  /** Whether a server is reachable. The leader counts as reachable if it runs at its configured address. */
  readonly isReachable: (server: ServerId) => boolean;
}

/** The next step of a membership change. `server` is the member being changed. */
export type Plan =
  /** Nothing is left to be done. */
  | { readonly kind: "done"; readonly server: ServerId }
  | { readonly kind: "propose"; readonly server: ServerId; readonly configuration: RaftConfiguration }
  /** The change will complete automatically once the server has caught up. */
  | { readonly kind: "wait"; readonly server: ServerId }
  /** The leadership must be transferred before the change can be made. */
  | { readonly kind: "handOver"; readonly server: ServerId }
  | { readonly kind: "refuse"; readonly status: Refused; readonly message: string };

type Refused = typeof KvStatus.KV_INVALID | typeof KvStatus.KV_NOT_FOUND | typeof KvStatus.KV_UNSAFE;

/**
 * The next step of a change, planned from the current state. So a change that is requested twice is made
 * once.
 */
export function planChange(change: KvChange, situation: Situation): Plan {
  switch (change.kind) {
    case KvChangeKind.KV_ADD_MEMBER:
      return planAddition(change.add, situation);
    case KvChangeKind.KV_PROMOTE_MEMBER:
      return planPromotion(change.promote, situation);
    case KvChangeKind.KV_REMOVE_MEMBER:
      return planRemoval(change.remove, situation);
    case KvChangeKind.KV_UPDATE_MEMBER:
      return planMove(change.update, situation);
  }
}

function planAddition({ address: text, learner }: KvAddMember, situation: Situation): Plan {
  const { configuration } = situation;
  const address = checkedAddress(text);
  if (typeof address !== "string") return address;
  const member = configuration.members.find((one) => one.address === address);
  // Reject the address of an existing voter instead of treating the request as a retry. The operator probably wants to
  // replace a dead server.
  if (member?.standing === RaftStanding.RAFT_VOTER)
    return refuse(
      KvStatus.KV_INVALID,
      `${address} is the address of server ${member.server}, which is already a member; if that server is permanently lost, remove it first: kv_client member remove ${member.server}`,
    );
  if (member !== undefined) return planRepeatedAddition(member, learner);
  const other = reachableMemberAt(address, situation);
  if (other !== undefined) return addressTaken(address, other);
  if (configuration.members.length >= RAFT_MEMBERS_MAX)
    return refuse(KvStatus.KV_INVALID, `a cluster can have at most ${RAFT_MEMBERS_MAX} members`);
  const standing = learner ? RaftStanding.RAFT_LEARNER : RaftStanding.RAFT_JOINING;
  const changed = withNewMember(configuration, address, standing);
  return { kind: "propose", server: changed.lastServer, configuration: changed };
}

function planRepeatedAddition({ server, address, standing }: RaftMember, learner: boolean): Plan {
  if (learner === (standing === RaftStanding.RAFT_LEARNER)) return { kind: "done", server };
  const conflict = learner
    ? `will become a voter; to add it as a learner, remove it first: kv_client member remove ${server}`
    : `is a learner; to make it a voter, run: kv_client member promote ${server}`;
  return refuse(KvStatus.KV_INVALID, `${address} was already added as server ${server}, which ${conflict}`);
}

function planPromotion(server: ServerId, { configuration }: Situation): Plan {
  const member = memberOf(configuration, server);
  if (member === undefined) return noMember(server, configuration);
  if (member.standing === RaftStanding.RAFT_VOTER) return { kind: "done", server };
  if (member.standing === RaftStanding.RAFT_JOINING) return { kind: "wait", server };
  const standing = RaftStanding.RAFT_JOINING;
  return { kind: "propose", server, configuration: withChangedMember(configuration, server, { standing }) };
}

function planRemoval(server: ServerId, situation: Situation): Plan {
  const { configuration, leader } = situation;
  const member = memberOf(configuration, server);
  if (member === undefined)
    return hasLeft(configuration, server) ? { kind: "done", server } : noMember(server, configuration);
  const danger = member.standing === RaftStanding.RAFT_VOTER ? dangerOfLosing(member, situation) : null;
  if (danger !== null) return refuse(KvStatus.KV_UNSAFE, danger);
  if (server === leader) return { kind: "handOver", server };
  return { kind: "propose", server, configuration: withoutMember(configuration, server) };
}

function planMove({ server, address: text }: KvUpdateMember, situation: Situation): Plan {
  const { configuration } = situation;
  const address = checkedAddress(text);
  if (typeof address !== "string") return address;
  const member = memberOf(configuration, server);
  if (member === undefined) return noMember(server, configuration);
  if (member.address === address) return { kind: "done", server };
  const other =
    configuration.members.find((one) => one.address === address) ?? reachableMemberAt(address, situation);
  if (other !== undefined && other !== member) return addressTaken(address, other);
  const danger = member.standing === RaftStanding.RAFT_VOTER ? dangerOfMoving(server, situation) : null;
  if (danger !== null) return refuse(KvStatus.KV_UNSAFE, danger);
  // The server does not run at its new address yet, so the other voters must commit the change without it. If they are
  // not a majority, as in a cluster of two, the moving server must lead, because it can still call them.
  const voters = votersOf(configuration);
  const others = voters.filter((voter) => voter.server !== server);
  const isMajority = others.length * 2 > voters.length;
  if ((server === situation.leader) === isMajority) return { kind: "handOver", server };
  return { kind: "propose", server, configuration: withChangedMember(configuration, server, { address }) };
}

/** Returns an error message if the other voters lack the quorum to readmit `server`, or null if that is safe. */
export function dangerOfReadmitting(server: ServerId, situation: Situation): string | null {
  const { configuration, isReachable } = situation;
  const others = votersOf(configuration).filter((voter) => voter.server !== server);
  const gone = others.filter((voter) => !isReachable(voter.server));
  if ((others.length - gone.length) * 2 > others.length) return null;
  return `readmission requires a quorum of the other servers, but ${namesOf(gone)} cannot be reached or must also be readmitted; if this persists, see --accept-loss in docs/operations/troubleshooting.md`;
}

/** Returns an error message if removing a voter would leave no quorum, or null if that is safe. */
function dangerOfLosing({ server }: RaftMember, { configuration, isReachable }: Situation): string | null {
  const others = votersOf(configuration).filter((voter) => voter.server !== server);
  if (others.length === 0)
    return `server ${server} is the last voting member, and a cluster needs at least one voter`;
  const gone = others.filter((voter) => !isReachable(voter.server));
  if ((others.length - gone.length) * 2 > others.length) return null;
  return `without server ${server} there would be no quorum, because ${namesOf(gone)} cannot be reached or has not stored the latest entries; repair or remove the failed servers first`;
}

/**
 * Returns an error message if changing a voter's address would leave no quorum, or null if that is safe. The voter is
 * unreachable until it starts at the new address, which may also be wrong.
 */
function dangerOfMoving(server: ServerId, { configuration, isReachable }: Situation): string | null {
  const voters = votersOf(configuration);
  const others = voters.filter((voter) => voter.server !== server);
  const gone = others.filter((voter) => !isReachable(voter.server));
  if (gone.length === 0 || (others.length - gone.length) * 2 > voters.length) return null;
  return `moving server ${server} would leave no quorum, because ${namesOf(gone)} cannot be reached or has not stored the latest entries; repair the failed servers first`;
}

/** Finds the member at `address`. Ignores unreachable members, because another server may have taken their port. */
function reachableMemberAt(
  address: string,
  { configuration, isReachable }: Situation,
): RaftMember | undefined {
  return configuration.members.find(
    (member) => isSameEndpoint(member.address, address) && isReachable(member.server),
  );
}

function addressTaken(address: string, { server }: RaftMember): Plan {
  return refuse(KvStatus.KV_INVALID, `${address} is the address of server ${server}`);
}

function namesOf(members: readonly RaftMember[]): string {
  return members.map(({ server }) => server).join(", ");
}

/** Returns the address in its canonical form, or a refusal if it is invalid. */
function checkedAddress(text: string): string | Plan {
  try {
    return memberAddress(text);
  } catch (error) {
    if (error instanceof RpcAddressError) return refuse(KvStatus.KV_INVALID, error.message);
    throw error;
  }
}

function noMember(server: ServerId, configuration: RaftConfiguration): Plan {
  const ids = configuration.members.map((member) => member.server).join(", ");
  const problem = hasLeft(configuration, server) ? "was removed" : "does not exist";
  return refuse(KvStatus.KV_NOT_FOUND, `server ${server} ${problem}; the members are ${ids}`);
}

function refuse(status: Refused, message: string): Plan {
  return { kind: "refuse", status, message };
}
