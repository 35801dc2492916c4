import type { CallOptions, Procedure } from "../../../oncrpc/procedure.ts";
import { RAFT_STORE_HASH } from "../../gen/raft.ts";
import type { Clock, LinkEvents, Network, PeerLink } from "../../platform/ports.ts";
import { Histogram } from "./histogram.ts";

/** Measurements of the link to another server. */
export class PeerMeter {
  readonly roundTrips: Histogram = new Histogram();
  /** The number of times that a connection to the server broke. */
  failures = 0;
}

/**
 * Wraps a network to measure the links to other servers. Every few seconds servers ask each other for a hash
 * (`hash-check.ts` in the native engine). That call needs no disk, so its duration is the network's round-trip time.
 */
export function measuredNetwork(
  network: Network,
  clock: Clock,
  meterOf: (address: string) => PeerMeter,
): Network {
  return {
    link(address: string, events: LinkEvents): PeerLink {
      const meter = meterOf(address);
      const link = network.link(address, {
        ...events,
        onDisconnect: () => {
          meter.failures += 1;
          events.onDisconnect();
        },
      });
      return {
        get connected() {
          return link.connected;
        },
        get receivedBytes() {
          return link.receivedBytes;
        },
        get roundTripMs() {
          return link.roundTripMs;
        },
        get unconfirmedBytes() {
          return link.unconfirmedBytes;
        },
        drainAbove: (limitBytes) => link.drainAbove(limitBytes),
        close: () => link.close(),
        call<Args, Result>(
          procedure: Procedure<Args, Result>,
          args: Args,
          options?: CallOptions,
        ): Promise<Result> {
          const answer = link.call(procedure, args, options);
          if (procedure.proc !== RAFT_STORE_HASH.proc) return answer;
          const beganMs = clock.nowMs();
          return answer.then((result) => {
            meter.roundTrips.observe(clock.nowMs() - beganMs);
            return result;
          });
        },
      };
    },
  };
}
