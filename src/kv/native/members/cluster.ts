import type { Configuration } from "../../../raft/index.ts";
import { decodeXdr, encodeXdr } from "../../../xdr/index.ts";
import {
  type RaftCommittedConfiguration,
  type RaftConfiguration,
  type RaftMember,
  type RaftServer,
  RaftStanding,
  raftConfigurationCodec,
} from "../../gen/raft.ts";

/*
 * Cluster configurations, and pure functions on them. `changes.ts` decides whether and when a configuration
 * changes.
 */

/** Encodes a configuration as the data of a log entry. */
export function encodeConfiguration(configuration: RaftConfiguration): Uint8Array {
  return encodeXdr(raftConfigurationCodec, configuration);
}

/** @throws XdrError */
export function decodeConfiguration(data: Uint8Array): RaftConfiguration {
  return decodeXdr(raftConfigurationCodec, data);
}

/** A configuration as the consensus core sees it. Servers that are joining are learners to it. */
export function readConfiguration(data: Uint8Array): Configuration {
  const { members } = decodeConfiguration(data);
  const idsOf = (votes: boolean): number[] =>
    members
      .filter(({ standing }) => (standing === RaftStanding.RAFT_VOTER) === votes)
      .map(({ server }) => server);
  return { voters: idsOf(true), learners: idsOf(false) };
}

/** Returns a new cluster's initial configuration, in which all members are voters. */
export function foundingCluster(id: number, unsorted: readonly RaftServer[]): RaftCommittedConfiguration {
  const members = unsorted
    .map(({ server, incarnation, address }) => ({
      server,
      incarnation,
      address,
      standing: RaftStanding.RAFT_VOTER,
    }))
    .sort((a, b) => a.server - b.server);
  return { id, index: 0, members, lastServer: Math.max(0, ...members.map(({ server }) => server)) };
}

/** Whether server `id` was removed from the cluster. That is permanent, because ids are never reused. */
export function hasLeft({ members, lastServer }: RaftConfiguration, id: number): boolean {
  return id <= lastServer && members.every(({ server }) => server !== id);
}

export function memberOf({ members }: RaftConfiguration, id: number): RaftMember | undefined {
  return members.find(({ server }) => server === id);
}

export function votersOf({ members }: Pick<RaftConfiguration, "members">): RaftMember[] {
  return members.filter(({ standing }) => standing === RaftStanding.RAFT_VOTER);
}

/** Returns a copy of the configuration with a new member, which gets the next id. */
export function withNewMember(
  { members, lastServer }: RaftConfiguration,
  address: string,
  standing: RaftStanding,
): RaftConfiguration {
  const server = lastServer + 1;
  return { members: [...members, { server, incarnation: 0, address, standing }], lastServer: server };
}

export function withoutMember({ members, lastServer }: RaftConfiguration, id: number): RaftConfiguration {
  return { members: members.filter(({ server }) => server !== id), lastServer };
}

/** Returns a copy of the configuration with `changes` applied to member `id`. */
export function withChangedMember(
  { members, lastServer }: RaftConfiguration,
  id: number,
  changes: Partial<Omit<RaftMember, "server">>,
): RaftConfiguration {
  return {
    members: members.map((member) => (member.server === id ? { ...member, ...changes } : member)),
    lastServer,
  };
}
