import { RpcError } from "../../../../oncrpc/errors.ts";
import type { LogIndex, ServerId, Term } from "../../../../raft/index.ts";
import type { Peer } from "./peer.ts";

/** Sends a follower's ReadIndex requests and forwarded calls to the leader. */
export class LeaderLine {
  private readonly peers: ReadonlyMap<ServerId, Pick<Peer, "readIndex" | "forward">>;

  constructor(peers: ReadonlyMap<ServerId, Pick<Peer, "readIndex" | "forward">>) {
    this.peers = peers;
  }

  /**
   * Requests the read index from `leader`, with the term in which it is valid. Resolves with null if that server cannot
   * confirm that it leads. Rejects if it does not respond.
   */
  async readIndex(
    leader: ServerId,
    timeoutMs: number,
    ownTerm: Term,
  ): Promise<{ index: LogIndex; term: Term } | null> {
    return (await this.peers.get(leader)?.readIndex(timeoutMs, ownTerm)) ?? null;
  }

  /**
   * Hands a client's call to `leader`. Resolves with the XDR form of the result, or with null when it does
   * not lead or was never reached, and so did nothing. Rejects when there is no answer: it may have been
   * carried out.
   * @param rightsVersion  see `Command`
   * @param user  see `Command`
   */
  forward(
    leader: ServerId,
    proc: number,
    args: Uint8Array,
    timeoutMs: number,
    rightsVersion: number = 0,
    user: string = "",
  ): Promise<Uint8Array | null> {
    const peer = this.peers.get(leader);
    return (
      peer?.forward(proc, args, timeoutMs, rightsVersion, user).catch(unlessSent) ?? Promise.resolve(null)
    );
  }
}

function unlessSent(error: unknown): null {
  if (error instanceof RpcError && "sent" in error && error.sent === false) return null;
  throw error;
}
