import type { XdrReaderOptions } from "../../xdr/index.ts";
import type { CallCredential } from "../call-credential.ts";
import { Backpressure } from "../client/backpressure.ts";
import { abortedError, CallTable } from "../client/call-table.ts";
import { ClientCredential } from "../client/client-credential.ts";
import { RpcTransportError } from "../errors.ts";
import {
  CALL_NAMES,
  type CallOptions,
  type Credential,
  type Procedure,
  type RpcCaller,
  type RpcSender,
  SEND_NAMES,
  type SendOptions,
} from "../procedure.ts";
import type { CorkedOutput } from "../stream/corked-output.ts";

export interface ConnectionCallerOptions {
  /** The timeout for calls that do not set one. */
  readonly callTimeoutMs: number;
  readonly recordLimitBytes: number;
  readonly unsentLimitBytes: number;
  readonly writeTimeoutMs: number;
  /** The credential for calls that do not set one. Default: AUTH_NONE. */
  readonly credential?: Credential | undefined;
  readonly xdr?: XdrReaderOptions | undefined;
}

/**
 * Makes outgoing calls on a connection that also serves incoming calls. Incoming calls and replies are distinguished by
 * their mtype. It cannot reconnect.
 */
export class ConnectionCaller implements RpcCaller, RpcSender {
  private readonly peer: string;
  private readonly output: CorkedOutput;
  private readonly calls: CallTable;
  private readonly backpressure: Backpressure;
  private readonly onActivity: () => void;
  private isOpen = true;

  /** @param onActivity  called when a call was written or has ended; the connection then flushes its output */
  constructor(peer: string, output: CorkedOutput, options: ConnectionCallerOptions, onActivity: () => void) {
    this.onActivity = onActivity;
    this.peer = peer;
    this.output = output;
    this.backpressure = new Backpressure(output, options.unsentLimitBytes, options.writeTimeoutMs);
    this.calls = new CallTable(
      {
        target: peer,
        timeoutMs: options.callTimeoutMs,
        messageLimitBytes: options.recordLimitBytes,
        messageLimitOption: "recordLimitBytes",
        credential: new ClientCredential(options.credential ?? { flavor: "none" }),
        xdr: options.xdr,
      },
      {
        onTimer: () => Number.POSITIVE_INFINITY,
        call: (procedure, args, callOptions) => this.call(procedure, args, callOptions),
      },
    );
  }

  /** How many calls wait for their reply. */
  get callsInFlight(): number {
    return this.calls.size;
  }

  get hasUnconfirmedSends(): boolean {
    return this.calls.batches.hasUnconfirmed;
  }

  async call<Args, Result>(
    procedure: Procedure<Args, Result>,
    args: Args,
    options?: CallOptions,
  ): Promise<Result> {
    const signal = options?.signal;
    if (signal?.aborted) throw abortedError(procedure.name, signal, false);
    const batchFailure = this.calls.batches.takeFailure(procedure.name, options?.secured);
    if (batchFailure !== undefined) throw batchFailure;
    const credential = this.calls.credentialOf(options, CALL_NAMES);
    const xid = this.write(procedure, args, credential, false);
    const call = this.calls.add(xid, procedure, args, performance.now(), true, credential, options);
    call.promise.then(this.onActivity, this.onActivity);
    return call.promise as Promise<Result>;
  }

  async send<Args>(procedure: Procedure<Args, unknown>, args: Args, options?: SendOptions): Promise<void> {
    const { calls, backpressure } = this;
    calls.batches.addOneWayCall(
      this.write(procedure, args, calls.credentialOf(options, SEND_NAMES), true),
      options?.secured,
    );
    if (backpressure.mustWait && !(await backpressure.wait())) throw this.lostError(procedure.name, true);
  }

  /** @throws RpcProtocolError `BAD_MESSAGE` when the record is not a reply */
  receive(record: Uint8Array): void {
    this.calls.receive(record);
  }

  /** Rejects all pending and future calls, because the connection has ended. */
  close(): void {
    this.isOpen = false;
    this.calls.failAll(({ procedure }) => this.lostError(procedure.name, true));
  }

  /** Writes the record of a call. Returns its xid. */
  private write<Args>(
    procedure: Procedure<Args, unknown>,
    args: Args,
    credential: CallCredential,
    isOneWay: boolean,
  ): number {
    const { output, calls } = this;
    const refusal = this.backpressure.refusal(procedure.name, this.peer, isOneWay);
    if (!this.isOpen) throw this.lostError(procedure.name, false);
    if (refusal !== undefined) throw refusal;
    const xid = calls.nextXid();
    calls.encodeRecord(output.writer, xid, procedure, args, credential, isOneWay);
    this.onActivity();
    return xid;
  }

  private lostError(name: string, sent: boolean): RpcTransportError {
    return new RpcTransportError("CONNECTION_LOST", `${name}: connection to ${this.peer} lost`, sent);
  }
}
