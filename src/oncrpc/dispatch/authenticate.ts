import { AUTH_BODY_MAX, AuthStat, type OpaqueAuth } from "../gen/rpc.ts";
import type { GssIdentity } from "../gss-context.ts";
import type { Credential, TransportKind } from "../procedure.ts";
import type { TlsSession } from "../tls-session.ts";

/** A call to authenticate. The server looks up the procedure only after authentication. */
export interface AuthRequest {
  /**
   * The credential that the caller sent. An AUTH_SYS credential has been checked against its size limits; other
   * flavors are opaque.
   */
  readonly credential: Credential;
  readonly prog: number;
  readonly vers: number;
  /** The procedure number. Procedure 0 customarily needs no authentication. */
  readonly proc: number;
  readonly transport: TransportKind;
  /** Address of the caller. */
  readonly peer: string;
  /**
   * The TLS session of the call. Its certificate identifies the caller's host rather than a user (RFC 9289 §4.2).
   */
  readonly tls: TlsSession | undefined;
  /** The identity that RPCSEC_GSS has authenticated. It is absent if the call did not use RPCSEC_GSS. */
  readonly gss?: GssIdentity;
}

/** A decision that accepts a call and sets the caller's identity. */
export interface AuthAcceptance {
  /** The identity of the caller that the handler sees. */
  readonly credential: Credential;
  /**
   * The verifier of the reply, for example an AUTH_SHORT one for the caller to use from now on. Default:
   * AUTH_NONE.
   */
  readonly verifier?: OpaqueAuth;
}

/**
 * Decides whether to accept a call. Even if it is asynchronous, the calls of a connection start in the order of
 * arrival.
 *
 * @returns `AUTH_OK` to accept the credential unchanged, another `AuthStat` to deny the call with that status (RFC
 *   5531 §9), or an `AuthAcceptance` to replace the credential
 */
export type Authenticate = (
  request: AuthRequest,
) => AuthStat | AuthAcceptance | Promise<AuthStat | AuthAcceptance>;

const STATS: ReadonlySet<unknown> = new Set(Object.values(AuthStat));

/**
 * Validates the hook's result: untyped code may return anything.
 * @throws TypeError
 */
export function requireDecision(decision: AuthStat | AuthAcceptance): void {
  if (STATS.has(decision)) return;
  if (typeof decision !== "object" || decision === null || typeof decision.credential?.flavor !== "string")
    throw new TypeError("authenticate returned neither an AuthStat nor an acceptance");
  const { verifier } = decision;
  if (verifier === undefined) return;
  if (!Number.isInteger(verifier.flavor) || !(verifier.body instanceof Uint8Array))
    throw new TypeError("authenticate returned a verifier that is not an opaque_auth");
  if (verifier.body.length > AUTH_BODY_MAX)
    throw new TypeError(
      `authenticate returned a verifier of ${verifier.body.length} bytes, the limit is ${AUTH_BODY_MAX}`,
    );
}
