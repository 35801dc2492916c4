import { failureOfError } from "../../kv/client/calls/try-failure.ts";
import type { ClientWorld, ServerLink } from "../../kv/client/client-world.ts";
import { KV_NULL, KV_STATUS, KV_WATCH, KvStatus } from "../../kv/gen/kv.ts";
import { FIRST_CALL_ROUND_TRIPS } from "../../kv/platform/liveness/policy.ts";
import { NOT_FORMED } from "../../kv/protocol/frozen-texts.ts";
import { formatAddress, type HostPort } from "../../oncrpc/address.ts";
import { RpcError } from "../../oncrpc/errors.ts";
import type { Procedure } from "../../oncrpc/procedure.ts";
import { SILENCE_NOTE_MS } from "../policy.ts";

/** The statuses that do not count as a response, because a retry may succeed. */
const NO_ANSWER: readonly unknown[] = [KvStatus.KV_UNAVAILABLE, KvStatus.KV_BUSY, KvStatus.KV_UNCERTAIN];

const HOW_TO_FORM =
  "the cluster is not formed yet: start all servers that --peers names (each server logs which ones it is waiting for)";

/**
 * Prints one note, with the reason, when a command has waited a second for its first response. If the cluster is not
 * formed, the note is printed without that wait. The command keeps trying either way, because a script may have started
 * the servers only a moment ago.
 */
export class SilenceNote {
  private readonly print: (why: string) => void;
  private endWait: (() => void) | undefined;
  private isOver = false;
  private failure: string | undefined;
  /** The servers that have answered that the cluster is not formed. */
  private readonly unformed = new Set<string>();
  private hasSeenFormedCluster = false;
  private hasSeenStatus = false;

  /** @param print  prints the note, given the reason for the wait */
  constructor(print: (why: string) => void) {
    this.print = print;
  }

  /** Wraps the connections that `world` creates, so that this object observes the outcome of each call. */
  in(world: ClientWorld): ClientWorld {
    const link: ClientWorld["link"] = (server, onConnect, onSilence) => {
      const real = world.link(server, onConnect, onSilence);
      return {
        get connected() {
          return real.connected;
        },
        get peer() {
          return real.peer;
        },
        get callsInFlight() {
          return real.callsInFlight;
        },
        get receivedBytes() {
          return real.receivedBytes;
        },
        get lastDataMs() {
          return real.lastDataMs;
        },
        get roundTripMs() {
          return real.roundTripMs;
        },
        get unconfirmedBytes() {
          return real.unconfirmedBytes;
        },
        hasOldCertificate: real.hasOldCertificate,
        close: () => real.close(),
        call: (procedure, args, options) => {
          const answer = real.call(procedure, args, options);
          if (!this.isOver) this.listen(world, real, server, procedure, answer);
          return answer;
        },
      };
    };
    return { ...world, link };
  }

  end(): void {
    this.isOver = true;
    this.endWait?.();
  }

  private get isUnformed(): boolean {
    return this.unformed.size > 0 && !this.hasSeenFormedCluster;
  }

  private report(): void {
    if (this.isOver) return;
    const reason = this.failure === undefined ? "" : ` (${this.failure})`;
    this.print(this.isUnformed ? HOW_TO_FORM : `no response yet${reason}`);
    this.end();
  }

  /**
   * Records a server's rejection. One "not formed" proves nothing, because that server may be about to join a working
   * cluster. By its second rejection, the client has tried all the others.
   */
  private refused(address: string, message: string | undefined): void {
    if (message !== NOT_FORMED) this.hasSeenFormedCluster = true;
    else if (this.unformed.has(address) && this.isUnformed) this.report();
    else this.unformed.add(address);
  }

  /**
   * Records a response to KV_STATUS. It ends the current wait, but other calls can start a new wait, because a client
   * requests the status before its first write.
   */
  private statusArrived(): void {
    if (this.hasSeenStatus) return;
    this.hasSeenStatus = true;
    this.endWait?.();
    this.endWait = undefined;
  }

  private listen(
    world: ClientWorld,
    link: ServerLink,
    server: HostPort,
    { proc }: Pick<Procedure<never, unknown>, "proc">,
    answer: Promise<unknown>,
  ): void {
    if (proc === KV_NULL.proc || (proc === KV_STATUS.proc && this.hasSeenStatus)) return;
    const address = formatAddress(server.host, server.port);
    const failed = (why: string): void => {
      this.failure = `${address}: ${why}`;
    };
    const waited = (): void => {
      // A watch gets no response while no key changes, so its silence is reported only if a call has failed.
      if (proc !== KV_WATCH.proc || this.failure !== undefined) this.report();
      this.isOver = true;
    };
    this.endWait ??= world.after(SILENCE_NOTE_MS, () => {
      this.endWait = world.after(FIRST_CALL_ROUND_TRIPS * link.roundTripMs, waited);
    });
    answer.then(
      (res) => {
        if (proc === KV_STATUS.proc) return this.statusArrived();
        const { result } = res as { result?: { status: KvStatus; message?: string } };
        if (!NO_ANSWER.includes(result?.status)) return this.end();
        failed(result?.message ?? "");
        this.refused(address, result?.message);
      },
      (error: unknown) => {
        if (error instanceof RpcError) failed(failureOfError(error).reason);
      },
    );
  }
}
