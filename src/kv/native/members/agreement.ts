import { createHash } from "node:crypto";
import type { RaftCommittedConfiguration, RaftHelloRes, RaftServer } from "../../gen/raft.ts";
import { foundingCluster, hasLeft, memberOf } from "./cluster.ts";
import { findExclusion } from "./exclusion.ts";

/** The identity and start-up options of a server that has not joined a cluster yet. */
export interface Newcomer {
  readonly self: RaftServer;
  /** The absolute path of the data directory, for messages. */
  readonly dataDir: string;
  /** The other servers' addresses, as given by `--peers`. */
  readonly peerAddresses: readonly string[];
  /** The other servers' ids by address, if `--peers` includes ids. */
  readonly peerIds?: ReadonlyMap<string, number>;
  /** See `DirectoryIdentity.beganWith`. */
  readonly beganWith?: string | undefined;
}

export type Agreement =
  | {
      readonly kind: "waiting";
      readonly forAddresses: readonly string[];
      /** The error message, if the awaited server has responded but was started with the wrong options. */
      readonly problem?: string;
    }
  /** This server is not a member, and waits for the operator to add it. */
  | { readonly kind: "excluded"; readonly message: string }
  | { readonly kind: "agreed"; readonly cluster: RaftCommittedConfiguration }
  | { readonly kind: "disagreement"; readonly message: string };

/**
 * Decides who the members of a new cluster are, from what each peer said of itself (RAFT_HELLO).
 *
 * They agree when each names the same set of addresses, is reached under its own address, and has an id of
 * its own. Since incarnations are drawn once for each data directory, all servers that come to agree come to
 * the same members, and make the same cluster id from them.
 *
 * @param answers  by the address that was asked
 */
export function agreeOnMembers(newcomer: Newcomer, answers: ReadonlyMap<string, RaftHelloRes>): Agreement {
  for (const [address, answer] of answers) {
    const problem = findProblem(newcomer, address, answer) ?? findSharedId(address, answer, answers);
    if (problem === undefined) continue;
    // Keep waiting if the mismatch is that the peer was started without `--restore`. The peer
    // detects that itself, and exits.
    if (lacksSnapshot(newcomer, answer)) return { kind: "waiting", forAddresses: [address], problem };
    return { kind: "disagreement", message: problem };
  }
  for (const [address, answer] of answers) {
    if (answer.cluster.id === 0) continue;
    const problem =
      findExclusion(newcomer, address, answer.cluster) ?? findOtherCluster(address, answer, answers);
    if (problem !== undefined) return { kind: "disagreement", message: problem };
    return { kind: "agreed", cluster: answer.cluster };
  }
  const missing = newcomer.peerAddresses.filter((address) => !answers.has(address));
  if (missing.length > 0) return { kind: "waiting", forAddresses: missing };
  const members = [newcomer.self, ...[...answers.values()].map((answer) => answer.self)];
  return { kind: "agreed", cluster: foundingCluster(clusterIdOf(members), members) };
}

/** Builds the RAFT_HELLO response of a server that has not joined its cluster yet. */
export function introduce(
  self: RaftServer,
  peerAddresses: readonly string[],
  snapshot: string = "",
): RaftHelloRes {
  const told = peerAddresses.map((address) => ({ server: 0, incarnation: 0, address }));
  const beganWith = Buffer.from(snapshot, "hex");
  return { self, cluster: foundingCluster(0, told), called: "", beganWith };
}

/**
 * Builds the RAFT_HELLO response of a member that has not rejoined its cluster yet. It omits the member list, which may
 * be outdated, except in two cases where the caller might otherwise form a new cluster with this server: the caller has
 * replaced a member's data directory with an empty one, or this server was removed.
 */
export function introduceAbsentee(
  introduction: RaftHelloRes,
  cluster: RaftCommittedConfiguration,
  asker: RaftServer,
): RaftHelloRes {
  const member =
    memberOf(cluster, asker.server) ?? cluster.members.find(({ address }) => address === asker.address);
  const isReplaced =
    member !== undefined && member.incarnation !== 0 && member.incarnation !== asker.incarnation;
  return isReplaced || hasLeft(cluster, introduction.self.server)
    ? { ...introduction, cluster }
    : introduction;
}

/** Derives a new cluster's id from its members, so that each of them computes the same id. */
function clusterIdOf(unsorted: readonly RaftServer[]): number {
  const members = [...unsorted].sort((a, b) => a.server - b.server);
  const text = members.map((member) => `${member.server} ${member.incarnation} ${member.address}\n`).join("");
  const digest = createHash("sha256").update(text).digest();
  // The id has 52 bits, so that it is a safe integer. It is never 0, which means "no cluster".
  return digest.readUIntBE(0, 6) * 16 + (digest[6]! & 15) || 1;
}

function findProblem(newcomer: Newcomer, address: string, answer: RaftHelloRes): string | undefined {
  const { self } = newcomer;
  if (answer.self.incarnation === self.incarnation) {
    return `--peers lists this server as ${address}, but it advertises ${self.address}; start it with --advertise=${address}, or list it as ${self.address} in --peers`;
  }
  const isFormed = answer.cluster.id !== 0;
  const difference = isFormed ? undefined : findRestoreMismatch(newcomer.beganWith ?? "", address, answer);
  if (difference !== undefined) return difference;
  if (answer.self.server === self.server) {
    return `the server at ${address} also has --id=${self.server}; give each server a unique id`;
  }
  const named = newcomer.peerIds?.get(address) ?? answer.self.server;
  if (answer.self.server !== named) {
    return `--peers lists ${named}@${address}, but that server has --id=${answer.self.server}; list it as ${answer.self.server}@${address} in --peers, or start it with --id=${named}`;
  }
  if (answer.self.address !== address) {
    return `--peers lists ${address}, but that server advertises ${answer.self.address}; start it with --advertise=${address}, or list it as ${answer.self.address} in --peers`;
  }
  const theirs = answer.cluster.members.map((member) => member.address);
  if (!isFormed && !theirs.includes(self.address)) {
    return `server ${answer.self.server} at ${address} was started with --peers=${theirs.join(",")}, which does not list this server, ${self.address}; change its --peers, or set this server's --advertise to the listed address`;
  }
  const ours = [self.address, ...newcomer.peerAddresses].sort();
  const all = !isFormed ? [answer.self.address, ...theirs].sort() : theirs.sort();
  if (ours.join() !== all.join()) {
    const advice = isFormed ? ", or add this server to the cluster with kv_client member add" : "";
    return `this server has the member list ${ours.join(", ")}, but server ${answer.self.server} at ${address} has ${all.join(", ")}; give all servers the same list${advice}`;
  }
  return undefined;
}

function lacksSnapshot({ beganWith = "" }: Newcomer, answer: RaftHelloRes): boolean {
  return beganWith !== "" && answer.cluster.id === 0 && answer.beganWith.length === 0;
}

/**
 * Returns an error message if this server and a peer were not restored from the same snapshot. All servers of a cluster
 * must start with the same store, or their stores would differ for ever.
 */
function findRestoreMismatch(
  ours: string,
  address: string,
  { self, beganWith }: RaftHelloRes,
): string | undefined {
  const theirs = Buffer.from(beganWith).toString("hex");
  if (theirs === ours) return undefined;
  const them = `server ${self.server} at ${address}`;
  const same = "all servers of a new cluster must be started with --restore of the same file";
  if (theirs === "") return `this server was restored from a snapshot, but ${them} was not: ${same}`;
  if (ours === "") return `${them} was restored from a snapshot, but this server was not: ${same}`;
  return `this server restored a snapshot with hash ${ours}, but ${them} restored hash ${theirs}: ${same}`;
}

function findSharedId(
  address: string,
  answer: RaftHelloRes,
  answers: ReadonlyMap<string, RaftHelloRes>,
): string | undefined {
  for (const [other, { self }] of answers) {
    if (other !== address && self.server === answer.self.server) {
      return `the servers at ${address} and ${other} were both started with --id=${self.server}; give each server a unique id`;
    }
  }
  return undefined;
}

function findOtherCluster(
  address: string,
  answer: RaftHelloRes,
  answers: ReadonlyMap<string, RaftHelloRes>,
): string | undefined {
  for (const [other, { cluster }] of answers) {
    if (cluster.id !== 0 && cluster.id !== answer.cluster.id) {
      return `the servers at ${address} and ${other} belong to different clusters; move one server's data directory away, or correct --peers`;
    }
  }
  return undefined;
}
