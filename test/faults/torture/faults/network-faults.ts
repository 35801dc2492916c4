import type { Undo, VirtualHost } from "../../../support/network/virtual-network.ts";
import type { RealServer } from "../../../support/real-server.ts";
import type { Victims } from "../victims.ts";
import type { FaultContext, FaultKind, Relief } from "./fault.ts";

/** From less than a heartbeat to more than a client waits for an answer. */
const DELAYS_MS = [40, 150, 400, 1200] as const;
const BANDWIDTHS_MBIT = [1, 10, 1000] as const;
const LOSSES_PERCENT = [1, 5, 20] as const;

/** Servers on two sides, each of which hears nothing of the other; the clients are with the larger one. */
export const PARTITION: FaultKind = {
  name: "partition",
  needs: "network",
  target: "any",
  async strike(context) {
    const { victims, victim } = context;
    const { servers } = victims.cluster;
    const count = Math.floor((servers.length - 1) / 2);
    const minority = [victim, ...othersOf(context)].slice(0, count);
    const majority = servers.filter((server) => !minority.includes(server));
    const cuts = minority.flatMap((a) => majority.flatMap((b) => cut(victims, a, b)));
    return relief([
      ...cuts,
      ...minority.map((server) => victims.hostOf(server).loseFrom(victims.network.clients)),
    ]);
  },
};

/** The leader hears none of the other servers, but its clients. */
export const ISOLATED_LEADER: FaultKind = {
  name: "isolated leader",
  needs: "network",
  target: "leader",
  async strike(context) {
    const { victims, victim } = context;
    return relief(othersOf(context).flatMap((other) => cut(victims, victim, other)));
  },
};

/** Two servers do not hear each other; the others hear both. */
export const PARTIAL_PARTITION: FaultKind = {
  name: "partial partition",
  needs: "network",
  target: "any",
  async strike(context) {
    return relief(cut(context.victims, context.victim, othersOf(context)[0]!));
  },
};

/** A server is heard and does not hear, or the other way round. */
export const ONE_WAY: FaultKind = {
  name: "one-way partition",
  needs: "network",
  target: "any",
  async strike(context) {
    const { victims, victim, random } = context;
    const host = victims.hostOf(victim);
    const isDeaf = random() < 0.5;
    const others = othersOf(context).map((other) => victims.hostOf(other));
    return relief(others.map((other) => (isDeaf ? host.loseFrom(other) : other.loseFrom(host))));
  },
};

export const SLOW_LINK: FaultKind = {
  name: "slow link",
  needs: "network",
  target: "any",
  async strike(context) {
    const { victims, victim, random } = context;
    const [other] = othersOf(context);
    const hosts = [victims.hostOf(victim), victims.hostOf(other!)];
    const shape = { rttMs: 2 * oneOf(DELAYS_MS, random), mbit: oneOf(BANDWIDTHS_MBIT, random) };
    return relief([victims.network.shapeLinks(hosts, shape)]);
  },
};

/** All links of a server lose packets, including its link to the clients. */
export const PACKET_LOSS: FaultKind = {
  name: "packet loss",
  needs: "network",
  target: "any",
  async strike(context) {
    const { network } = context.victims;
    const shape = { ...network.shape, lossPercent: oneOf(LOSSES_PERCENT, context.random) };
    return relief(linksOfVictim(context).map((hosts) => network.shapeLinks(hosts, shape)));
  },
};

/** All open connections of a server go silent, while new ones work. After the repair, the old requests arrive late. */
export const DROPPED_CONNECTIONS: FaultKind = {
  name: "dropped connections",
  needs: "network",
  target: "any",
  async strike(context) {
    return relief(linksOfVictim(context).map((hosts) => context.victims.network.dropConnections(hosts)));
  },
};

function linksOfVictim({ victims, victim }: FaultContext): VirtualHost[][] {
  const peers = victims.cluster.others(victim).map((server) => victims.hostOf(server));
  return [victims.network.clients, ...peers].map((other) => [victims.hostOf(victim), other]);
}

function oneOf(choices: readonly number[], random: () => number): number {
  return choices[Math.floor(random() * choices.length)]!;
}

function cut(victims: Victims, a: RealServer, b: RealServer): Undo[] {
  const [one, other] = [victims.hostOf(a), victims.hostOf(b)];
  return [one.loseFrom(other), other.loseFrom(one)];
}

/** In an order left to chance. */
function othersOf({ victims, victim, random }: FaultContext): RealServer[] {
  return victims.cluster
    .others(victim)
    .map((server) => ({ server, rank: random() }))
    .sort((a, b) => a.rank - b.rank)
    .map(({ server }) => server);
}

function relief(undos: readonly Undo[]): Relief {
  return async () => {
    for (const undo of undos) undo();
    return true;
  };
}
