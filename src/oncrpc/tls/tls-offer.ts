import { logFor } from "../../base/debug-log.ts";
import { checkOptions, type OptionNames, pickOptions } from "../../base/options.ts";
import { errnoOf } from "../../base/system-error.ts";
import { contain, type OnConnectionError } from "../contain.ts";
import { RpcTlsOptionsError } from "../errors.ts";
import { isPromise } from "../late-result.ts";
import { DEFAULT_HANDSHAKES_LIMIT, HANDSHAKE_STARTS_PER_PASS } from "../policy.ts";
import {
  type AlpnRule,
  TLS_HANDSHAKE_BYTE,
  type TlsOutcome,
  type TlsSession,
  type TlsUpgrade,
} from "../tls-session.ts";
import { nameOf } from "./certificate-host.ts";
import { type ClientPolicy, type ClientPolicyOptions, clientPolicyOf } from "./client-policy.ts";
import { Semaphore } from "./semaphore.ts";
import { TlsAcceptor } from "./tls-acceptor.ts";
import {
  TLS_COMMON_NAMES,
  TLS_IDENTITY_NAMES,
  type TlsCommonOptions,
  type TlsIdentity,
} from "./tls-identity.ts";

const log = logFor("oncrpc:server");

export interface TlsServerOptions extends TlsCommonOptions, ClientPolicyOptions {
  /** Whether clients must negotiate the ALPN protocol `sunrpc`. Default: `required`. */
  readonly alpn?: AlpnRule | undefined;
  /**
   * By default, plaintext calls are denied with AUTH_TOOWEAK, except for the AUTH_TLS probe and the pings of `rpcinfo`.
   * `false` serves plaintext calls too. `true` also denies the pings, and so does requiring client certificates.
   */
  readonly require?: boolean | undefined;
  /**
   * The maximum number of concurrent TLS handshakes. Further clients wait, for at most `handshakeTimeoutMs`.
   * Default: 256.
   */
  readonly handshakesLimit?: number | undefined;
  /**
   * Whether clients must send the AUTH_TLS probe first (RFC 9289 §4.1). With `optional`, a connection may also
   * start directly with the handshake, as stunnel's do. Default: `required`.
   */
  readonly probe?: "required" | "optional" | undefined;
  /**
   * Called before each handshake. Return an identity to apply it as `setTls` does, or undefined to keep the
   * current one. An invalid identity is ignored with a process warning. A handshake does not wait for a promise:
   * its identity applies to the handshakes that start after it resolves.
   */
  readonly renewal?: (() => TlsIdentity | undefined) | undefined;
  /** Reports for each connection whether it uses TLS, uses plaintext, or failed the handshake. */
  readonly onOutcome?: ((outcome: TlsOutcome) => void) | undefined;
}

const TLS_SERVER_NAMES: OptionNames<TlsServerOptions> = {
  ...TLS_COMMON_NAMES,
  clientCertificates: "value",
  requestCert: "flag",
  rejectUnauthorized: "flag",
  alpn: "value",
  require: "flag",
  handshakesLimit: "value",
  probe: "value",
  renewal: "value",
  onOutcome: "value",
};

const CA_MISSING =
  "tls: client certificates are required, so the ca option must contain the CA that signs them";

/** Whether a server with this `tls` option denies plaintext calls. */
export function requiresTls(options: TlsServerOptions | undefined): boolean {
  return options !== undefined && options.require !== false;
}

/** A server's TLS support. It holds the policy and certificates, starts handshakes, and reports their outcomes. */
export class TlsOffer {
  /** Whether plaintext calls are denied. */
  readonly isRequired: boolean;
  /** Whether plaintext pings are answered although TLS is required. */
  readonly answersPlaintextPings: boolean;
  readonly policy: ClientPolicy;
  private readonly options: TlsServerOptions;
  private readonly onError: OnConnectionError;
  private readonly acceptor: TlsAcceptor;
  private readonly semaphore: Semaphore;
  private handshakesDone = 0;
  private handshakesFailed = 0;
  /** The sequence number of the latest certificate renewal. It keeps a slow renewal from overwriting a later one. */
  private lastStarted = 0;
  private lastApplied = 0;
  private lastWarning: string | undefined;

  /**
   * @param onError  receives the exceptions that `renewal` throws
   * @throws RpcTlsOptionsError
   */
  constructor(options: TlsServerOptions, onError: OnConnectionError) {
    this.onError = onError;
    this.options = options;
    const { handshakesLimit = DEFAULT_HANDSHAKES_LIMIT } = options;
    if (!Number.isSafeInteger(handshakesLimit) || handshakesLimit < 1)
      throw new RpcTlsOptionsError(
        `tls: handshakesLimit is ${handshakesLimit}; it must be an integer, and at least 1`,
      );
    this.semaphore = new Semaphore(handshakesLimit, HANDSHAKE_STARTS_PER_PASS);
    checkAccessOptions(options);
    checkOptions(options, TLS_SERVER_NAMES, "tls");
    this.policy = clientPolicyOf(options);
    this.isRequired = requiresTls(options);
    this.answersPlaintextPings = options.require !== true && this.policy !== "required";
    const alpn = options.alpn ?? "required";
    this.acceptor = new TlsAcceptor(
      { ...pickOptions(options, TLS_COMMON_NAMES), alpn, policy: this.policy },
      this.semaphore,
    );
    // Unlike `node:tls`, do not fall back to the public CAs, which sign certificates for anybody.
    if (this.policy === "required" && options.ca === undefined) throw new RpcTlsOptionsError(CA_MISSING);
  }

  get stats(): { readonly done: number; readonly failed: number; readonly waiting: number } {
    return { done: this.handshakesDone, failed: this.handshakesFailed, waiting: this.semaphore.waiters };
  }

  /**
   * Returns the function that performs a connection's handshake, after checking for a renewed certificate.
   * @param fail  closes the connection after an unexpected exception
   */
  upgrade(peer: string, fail: (error: unknown) => void): TlsUpgrade {
    return (plain, events) => {
      contain(
        () => this.renewIfChanged(),
        (error) => this.onError(error, peer),
      );
      this.acceptor.accept(plain, events, fail);
    };
  }

  /**
   * Replaces the certificate and the trusted CAs for future handshakes. Other options are unchanged.
   * @throws RpcTlsOptionsError if the identity is invalid; the previous identity stays in use
   */
  renew(identity: TlsIdentity, sequence: number = ++this.lastStarted): void {
    checkOptions(identity, TLS_IDENTITY_NAMES);
    if (this.policy === "required" && identity.ca === undefined) throw new RpcTlsOptionsError(CA_MISSING);
    this.acceptor.renew(identity);
    this.lastApplied = sequence;
    this.lastWarning = undefined;
  }

  /**
   * Whether these first bytes start a handshake without a probe, and that is allowed. Read as a record mark they
   * would announce hundreds of megabytes, so no call is mistaken for one.
   */
  isBegunBy(chunk: Uint8Array): boolean {
    return chunk[0] === TLS_HANDSHAKE_BYTE && this.options.probe === "optional";
  }

  /**
   * Reports a successful handshake. Like the next two methods, it returns the result of `onOutcome`, which may be a
   * promise.
   */
  succeeded(peer: string, session: TlsSession): unknown {
    this.handshakesDone += 1;
    const { cipher, peerCertificate: shown } = session;
    const client = shown === undefined ? "a client without a certificate" : nameOf(shown);
    log("%s: TLS: %s with %s", peer, cipher, client);
    return this.options.onOutcome?.({ outcome: "secured", peer, session });
  }

  failed(peer: string, reason: string, error?: Error): unknown {
    const code = errnoOf(error);
    this.handshakesFailed += 1;
    log("%s: TLS handshake failed: %s", peer, reason);
    return this.options.onOutcome?.({ outcome: "failed", peer, reason, ...(code !== undefined && { code }) });
  }

  /** Reports that a client has made a call in plaintext. */
  reportPlaintext(peer: string): unknown {
    const exception = this.answersPlaintextPings ? " unless the call is a ping" : "";
    const fate = this.isRequired ? `, and is denied${exception}` : "";
    const reason = `the client made a call without requesting TLS${fate}`;
    log("%s: no TLS: %s", peer, reason);
    return this.options.onOutcome?.({ outcome: "plaintext", peer, reason });
  }

  /**
   * Calls the `renewal` hook, and applies the identity that it returns. The result of a synchronous hook is applied
   * before this returns.
   */
  private async renewIfChanged(): Promise<void> {
    try {
      const returned = this.options.renewal?.();
      const sequence = ++this.lastStarted;
      const identity = isPromise(returned) ? await returned : returned;
      if (identity && sequence > this.lastApplied) this.renew(identity, sequence);
    } catch (error) {
      if (!(error instanceof RpcTlsOptionsError)) throw error;
      const warning = `the renewed TLS identity was rejected: ${error.message}`;
      if (warning !== this.lastWarning) process.emitWarning(warning);
      this.lastWarning = warning;
    }
  }
}

/**
 * Validates the options that control access. A misspelled value must not turn a check off. Falsy values, which untyped
 * callers use for "off", are accepted.
 */
function checkAccessOptions(options: TlsServerOptions): void {
  const invalid = (name: keyof TlsServerOptions, expected: string): Error =>
    new RpcTlsOptionsError(`tls: ${name} must be ${expected}; got ${JSON.stringify(options[name])}`);
  if (options.require && options.require !== true) throw invalid("require", "true or false");
  for (const name of ["clientCertificates", "alpn"] as const) {
    const value = options[name];
    if (value && value !== "required" && value !== "optional")
      throw invalid(name, '"required" or "optional"');
  }
}
