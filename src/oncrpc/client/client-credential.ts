import { encodeXdr } from "../../xdr/index.ts";
import type { CallCredential } from "../call-credential.ts";
import { AuthFlavor, type OpaqueAuth, opaqueAuthCodec } from "../gen/rpc.ts";
import { encodeCredential } from "../message/credential.ts";
import type { Credential } from "../procedure.ts";

/**
 * The credential that a client sends with each call.
 *
 * A server may answer an AUTH_SYS credential with a verifier of the flavor AUTH_SHORT (RFC 5531 appendix A):
 * its body then stands for the credential, until the server forgets it and says AUTH_REJECTEDCRED.
 */
export class ClientCredential implements CallCredential {
  /**
   * The full credential, as an encoded `opaque_auth`. Calls without replies use it: nobody would hear that
   * the short form is not known any more.
   */
  readonly full: Uint8Array;
  private readonly mayBeShort: boolean;
  private current: Uint8Array;

  /** @throws XdrError when a part of it is beyond the limits of RFC 5531 appendix A */
  constructor(credential: Credential) {
    // A copy: the original is a view that would keep a larger buffer in memory.
    this.full = new Uint8Array(encodeCredential(credential));
    this.current = this.full;
    this.mayBeShort = credential.flavor === "sys";
  }

  /** What calls with replies are sent with now, as an encoded `opaque_auth`. */
  get encoded(): Uint8Array {
    return this.current;
  }

  get isShort(): boolean {
    return this.current !== this.full;
  }

  /** Looks at the verifier of a reply. */
  onVerifier({ flavor, body }: OpaqueAuth): void {
    if (flavor === AuthFlavor.AUTH_SHORT && this.mayBeShort)
      this.current = encodeXdr(opaqueAuthCodec, { flavor, body });
  }

  /** The server no longer knows the short form. */
  forgetShort(): void {
    this.current = this.full;
  }
}
