import { encodeXdr } from "../../xdr/index.ts";
import type { CallCredential } from "../call-credential.ts";
import { AuthFlavor, type OpaqueAuth, opaqueAuthCodec } from "../gen/rpc.ts";
import { encodeCredential } from "../message/credential.ts";
import type { Credential } from "../procedure.ts";

/**
 * The credential that a client sends with each call.
 *
 * A server may answer an AUTH_SYS credential with a verifier of the flavor AUTH_SHORT (RFC 5531 appendix A): its body
 * then stands for the credential, until the server forgets it and returns AUTH_REJECTEDCRED.
 */
export class ClientCredential implements CallCredential {
  /**
   * The full credential, as an encoded `opaque_auth`. One-way calls always use it, because they cannot be retried if
   * the server rejects the AUTH_SHORT token.
   */
  readonly full: Uint8Array;
  private readonly mayBeShort: boolean;
  private current: Uint8Array;

  /** @throws XdrError if the credential exceeds the limits of RFC 5531 appendix A */
  constructor(credential: Credential) {
    // Copy the bytes, because a view could keep a larger buffer in memory.
    this.full = new Uint8Array(encodeCredential(credential));
    this.current = this.full;
    this.mayBeShort = credential.flavor === "sys";
  }

  /** The encoded credential for normal calls: the server's AUTH_SHORT token if there is one, and otherwise `full`. */
  get encoded(): Uint8Array {
    return this.current;
  }

  get isShort(): boolean {
    return this.current !== this.full;
  }

  /** Stores the AUTH_SHORT token from a reply's verifier, if it has one, for use in later calls. */
  onVerifier({ flavor, body }: OpaqueAuth): void {
    if (flavor === AuthFlavor.AUTH_SHORT && this.mayBeShort)
      this.current = encodeXdr(opaqueAuthCodec, { flavor, body });
  }

  /** Reverts to the full credential after the server has rejected the AUTH_SHORT token. */
  forgetShort(): void {
    this.current = this.full;
  }
}
