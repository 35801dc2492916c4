import type { OptionNames } from "../../base/options.ts";
import { XDR_READER_NAMES, type XdrReaderOptions } from "../../xdr/reader.ts";
import type { OnConnectionError } from "../contain.ts";
import type { RpcTransportError } from "../errors.ts";
import { RECORD_READER_NAMES, type RecordReaderOptions } from "../message/record-reader.ts";
import type { Credential } from "../procedure.ts";
import { BACKOFF_NAMES, type BackoffOptions } from "./backoff.ts";

export interface RpcClientOptions extends RecordReaderOptions {
  /** The default timeout for calls. `Infinity` disables it. Default: 30 s. */
  readonly timeoutMs?: number | undefined;
  /** The timeout for opening a connection, including the name lookup. Default: 5 s. */
  readonly connectTimeoutMs?: number | undefined;
  /**
   * The client drops a connection on which nothing arrives for this long after a call, even if that call has timed
   * out. The value must exceed the time of the slowest call. Default: no limit.
   */
  readonly silenceTimeoutMs?: number | undefined;
  /**
   * The maximum bytes of calls to buffer while connecting or while the server is not reading. Further calls fail
   * immediately. Calls buffered on a connection are sent when the server reads again, even if they have timed out.
   * Default: 64 MiB.
   */
  readonly unsentLimitBytes?: number | undefined;
  /**
   * How long `send` and `close` wait when no more data can be written. The kernel frees its send buffer in steps of a
   * megabyte or more, so the value must exceed the time that the server needs for that many calls. Default: 10 minutes.
   */
  readonly writeTimeoutMs?: number | undefined;
  /** The delay before reconnecting after a failure. */
  readonly backoff?: BackoffOptions | undefined;
  /** The credential for calls that do not set one. Default: AUTH_NONE. */
  readonly credential?: Credential | undefined;
  /** Options for decoding results. */
  readonly xdr?: XdrReaderOptions | undefined;
  /**
   * @internal Called after each round trip of connecting, counted from 0. With this option, `connectTimeoutMs`
   * applies to each round trip.
   */
  readonly onConnectStep?: ((step: number, elapsedMs: number) => void) | undefined;
  /**
   * @internal Called when a round trip of connecting has timed out, except the first. The calls that wait fail in any case.
   * If this returns true, connecting continues, for another `connectTimeoutMs`.
   */
  readonly keepsHandshake?: (() => boolean) | undefined;
  /** @internal Whether a connection keeps the buffers of large calls for later calls. Default: false. */
  readonly reusesOutput?: boolean | undefined;
  /** Called each time a connection opens. */
  readonly onConnect?: (() => void) | undefined;
  /** Called each time a connection ends, except after `RpcClient.close`. */
  readonly onDisconnect?: ((error: RpcTransportError) => void) | undefined;
  /**
   * Receives errors thrown by `onConnect`, `onDisconnect`, a stream or the runtime. Such an error closes the
   * connection and has no other effect. Default: a process warning.
   */
  readonly onConnectionError?: OnConnectionError | undefined;
}

export const RPC_CLIENT_NAMES: OptionNames<RpcClientOptions> = {
  timeoutMs: "value",
  connectTimeoutMs: "value",
  silenceTimeoutMs: "value",
  unsentLimitBytes: "value",
  writeTimeoutMs: "value",
  backoff: BACKOFF_NAMES,
  credential: "value",
  xdr: XDR_READER_NAMES,
  onConnect: "value",
  onDisconnect: "value",
  onConnectionError: "value",
  ...RECORD_READER_NAMES,
  onConnectStep: "internal",
  keepsHandshake: "internal",
  reusesOutput: "internal",
};
