import { decodeXdr, encodeXdr, XdrError } from "../../xdr/index.ts";
import { AuthFlavor, AuthStat, authsysParmsCodec, type OpaqueAuth, opaqueAuthCodec } from "../gen/rpc.ts";
import type { Credential } from "../procedure.ts";

const NO_BYTES = new Uint8Array(0);
const NONE: Credential = { flavor: "none" };

/** An empty `opaque_auth`: the anonymous credential, and the usual verifier. */
export const AUTH_NONE: OpaqueAuth = { flavor: AuthFlavor.AUTH_NONE, body: NO_BYTES };

/**
 * A credential as an encoded `opaque_auth`.
 * @throws XdrError if the credential exceeds the limits of RFC 5531 appendix A
 */
export function encodeCredential(credential: Credential): Uint8Array {
  switch (credential.flavor) {
    case "none":
      return encodeXdr(opaqueAuthCodec, AUTH_NONE);
    case "short":
      return encodeXdr(opaqueAuthCodec, { flavor: AuthFlavor.AUTH_SHORT, body: credential.body });
    case "other":
      return encodeXdr(opaqueAuthCodec, { flavor: credential.number, body: credential.body });
    case "sys":
      return encodeAuthSys(credential);
  }
}

function encodeAuthSys(credential: Credential & { readonly flavor: "sys" }): Uint8Array {
  const { stamp, machineName: machinename, uid, gid, gids } = credential;
  const body = encodeXdr(authsysParmsCodec, { stamp, machinename, uid, gid, gids });
  return encodeXdr(opaqueAuthCodec, { flavor: AuthFlavor.AUTH_SYS, body });
}

/**
 * Decodes the credentials of one connection's calls. Clients usually send the same credential with every call, so the
 * last AUTH_SYS credential is cached.
 */
export class CredentialReader {
  private lastBody: Uint8Array | undefined;
  private last: Credential = NONE;

  /**
   * Reads the credential whose body lies in `message` from `start` to `end`. The bodies of flavors other than AUTH_SYS
   * are not decoded.
   * @returns AUTH_BADCRED if an AUTH_SYS body is malformed
   */
  read(
    flavor: number,
    message: Uint8Array,
    start: number,
    end: number,
  ): Credential | typeof AuthStat.AUTH_BADCRED {
    // Ignore the body of an AUTH_NONE credential, because RFC 5531 §10.1 leaves it undefined.
    if (flavor === AuthFlavor.AUTH_NONE) return NONE;
    if (flavor === AuthFlavor.AUTH_SYS && this.isLast(message, start, end)) return this.last;
    const body = new Uint8Array(message.subarray(start, end));
    if (flavor === AuthFlavor.AUTH_SHORT) return { flavor: "short", body };
    if (flavor !== AuthFlavor.AUTH_SYS) return { flavor: "other", number: flavor, body };
    const credential = readAuthSys(body);
    if (typeof credential === "object") {
      this.last = credential;
      this.lastBody = body;
    }
    return credential;
  }

  private isLast(message: Uint8Array, start: number, end: number): boolean {
    const { lastBody } = this;
    if (lastBody === undefined || lastBody.length !== end - start) return false;
    for (let i = 0; i < lastBody.length; i++) if (lastBody[i] !== message[start + i]) return false;
    return true;
  }
}

function readAuthSys(body: Uint8Array): Credential | typeof AuthStat.AUTH_BADCRED {
  try {
    const { stamp, machinename: machineName, uid, gid, gids } = decodeXdr(authsysParmsCodec, body);
    return { flavor: "sys", stamp, machineName, uid, gid, gids };
  } catch (error) {
    if (error instanceof XdrError) return AuthStat.AUTH_BADCRED;
    throw error;
  }
}
