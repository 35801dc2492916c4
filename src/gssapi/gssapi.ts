/**
 * Kerberos for RPCSEC_GSS, provided by the system's GSS-API library.
 *
 * Tested in `test/system/interop/kerberos.test.ts`.
 */

import { stat } from "node:fs/promises";
import { checkOptions, NO_OPTION_NAMES, type OptionNames } from "../base/options.ts";
import { type GssContext, GssError, type GssStep } from "../oncrpc/index.ts";
import {
  type Koffi,
  loadKoffi,
  Memory,
  outParameter,
  type Pointer,
  pointerIn,
  type StatusFunction,
} from "./native.ts";

const LIBRARY = "libgssapi_krb5.so.2";

/** The signatures of the C functions. Each letter is a parameter: `p` for a pointer and `i` for an int. */
const FUNCTIONS = {
  gss_import_name: "pppp",
  gss_display_name: "pppp",
  gss_release_name: "pp",
  gss_release_buffer: "pp",
  gss_display_status: "piippp",
  gss_acquire_cred: "ppipippp",
  gss_release_cred: "pp",
  gss_init_sec_context: "pppppiipppppp",
  gss_accept_sec_context: "ppppppppppp",
  gss_delete_sec_context: "ppp",
  gss_get_mic: "ppipp",
  gss_verify_mic: "ppppp",
  gss_wrap: "ppiippp",
  gss_unwrap: "pppppp",
} as const;

type Functions = Readonly<Record<keyof typeof FUNCTIONS, StatusFunction>>;

/**
 * Encoded OIDs: 1.2.840.113554.1.2.1.4, GSS_C_NT_HOSTBASED_SERVICE, and 1.2.840.113554.1.2.2, Kerberos 5 (RFC 2744,
 * RFC 4121).
 */
const HOST_BASED_SERVICE = Buffer.from("2a864886f71201020104", "hex");
/**
 * The OID that marks a name as a Kerberos principal: 1.2.840.113554.1.2.2.1, GSS_KRB5_NT_PRINCIPAL_NAME (RFC 1964
 * §2.1.1).
 */
const PRINCIPAL = Buffer.from("2a864886f71201020201", "hex");
const KERBEROS = Buffer.from("2a864886f712010202", "hex");

/** The context flags for mutual authentication, confidentiality and integrity. RFC 2203 §5.2.2 needs no others. */
const REQUESTED_FLAGS = 2 | 16 | 32;
/** The mask for the error bits of a GSS-API major status. It excludes GSS_S_CONTINUE_NEEDED (RFC 2744 §3.9.1). */
const ERRORS = 0xffff_0000;
const CONTINUE_NEEDED = 1;
/** GSS_C_INDEFINITE: the lifetime of a context that never expires. */
const INDEFINITE = 0xffff_ffff;
const TO_INITIATE = 1;
const CODE_OF_GSS = 1;
const CODE_OF_MECHANISM = 2;

/** Selects the identity of a client. By default, it is the user who ran `kinit`. */
export interface GssInitiateOptions {
  /** A ticket cache, as in KRB5CCNAME: `FILE:/tmp/krb5cc_1000`. */
  readonly cache?: string | undefined;
  /** A keytab whose first key is used to obtain tickets. Without `cache`, the tickets are kept in memory. */
  readonly keytab?: string | undefined;
}

const INITIATE_NAMES: OptionNames<GssInitiateOptions> = { cache: "value", keytab: "value" };

/**
 * Provides Kerberos for `GssCaller` and for the `gss` option of `RpcServer`, using the system's GSS-API library
 * (MIT krb5).
 *
 * It requires the npm package `koffi` and 64-bit Linux. Tickets and keys come from the usual places: `kinit`,
 * KRB5CCNAME, /etc/krb5.keytab and KRB5_KTNAME.
 */
export class Gssapi {
  private readonly functions: Functions;
  private readonly memory: Memory;
  /** Loads `gss_acquire_cred_from` on demand, because it is an extension that some libraries lack. */
  private readonly acquireFrom: () => StatusFunction;

  private constructor(koffi: Koffi, library: string) {
    const loaded = koffi.load(library);
    const load = ([name, parameters]: [string, string]): [string, StatusFunction] => {
      const types = [...parameters].map((letter) => (letter === "p" ? "void *" : "uint32_t"));
      return [name, loaded.func(name, "uint32_t", types)];
    };
    this.functions = Object.fromEntries(Object.entries(FUNCTIONS).map(load)) as Functions;
    this.acquireFrom = () => load(["gss_acquire_cred_from", "ppipipppp"])[1];
    this.memory = new Memory(koffi, this.functions.gss_release_buffer);
  }

  /**
   * Loads the GSS-API library.
   * @param library  the file name, by default `libgssapi_krb5.so.2`
   * @throws GssError if the package `koffi` or the library is missing
   */
  static async load(library: string = LIBRARY): Promise<Gssapi> {
    const koffi = await loadKoffi();
    try {
      return new Gssapi(koffi, library);
    } catch (error) {
      throw new GssError(
        `${library} could not be loaded: ${error instanceof Error ? error.message : error}`,
        0,
      );
    }
  }

  /**
   * Creates the client's side of a security context.
   * @param service  the server's name, such as `nfs@server.example`, or a principal, such as
   *   `nfs/server.example@REALM`
   * @throws GssError
   */
  initiate(service: string, options: GssInitiateOptions = {}): GssContext {
    checkOptions(options, INITIATE_NAMES);
    const { functions, memory } = this;
    const name = outParameter();
    const type = memory.describe(service.includes("/") ? PRINCIPAL : HOST_BASED_SERVICE);
    this.check(functions.gss_import_name, memory.describe(Buffer.from(service)), type, name);
    const target = pointerIn(name);
    const mechanism = memory.describe(KERBEROS);
    const own = outParameter();
    const lifetime = outParameter();
    const context: NativeContext = new NativeContext(this, async (token, output) => {
      const none: Pointer = null;
      const request = [target, mechanism, REQUESTED_FLAGS, 0, none, token, none, output, none, lifetime];
      try {
        if (token === null) await this.acquire(options, own);
        const status = await this.callAsync(
          functions.gss_init_sec_context,
          pointerIn(own),
          context.handle,
          ...request,
        );
        if (status === 0) context.expiresAtMs = expiryOf(lifetime);
        return status;
      } catch (error) {
        throw error instanceof GssError ? this.explained(error, service, options) : error;
      }
    });
    context.peer = service;
    context.onClose = () => {
      functions.gss_release_name(outParameter(), name);
      functions.gss_release_cred(outParameter(), own);
    };
    return context;
  }

  /**
   * Acquires a credential from the given ticket cache or keytab.
   * @param own  receives the credential's handle. It stays null if the default credential is to be used.
   */
  private async acquire({ cache, keytab }: GssInitiateOptions, own: Buffer): Promise<void> {
    if (cache === undefined && keytab === undefined) return;
    const ccache = cache ?? (await memoryCacheFor(keytab!));
    const store = this.memory.keyValueSet(
      keytab === undefined ? { ccache } : { ccache, client_keytab: keytab },
    );
    await this.callAsync(
      this.acquireFrom(),
      null,
      0,
      this.memory.oidSet(KERBEROS),
      TO_INITIATE,
      store,
      own,
      null,
      null,
    );
  }

  /**
   * Adds the service name and advice to an error. The library gives details only to the worker thread on which a call
   * failed, so the check for missing tickets is repeated on this thread.
   */
  private explained(error: GssError, service: string, { cache, keytab }: GssInitiateOptions): GssError {
    const from = keytab ?? cache;
    let { message } = error;
    if (error.code === "GSS_S_NO_CRED" && from === undefined) {
      const minor = outParameter();
      const own = outParameter();
      const mechanisms = this.memory.oidSet(KERBEROS);
      const major = this.functions.gss_acquire_cred(minor, null, 0, mechanisms, TO_INITIATE, own, null, null);
      if (major !== 0) ({ message } = this.errorOf(major, minor.readUInt32LE()));
      this.functions.gss_release_cred(outParameter(), own);
      message += "; log in with kinit";
    }
    return new GssError(
      `${service}${from === undefined ? "" : `, with ${from}`}: ${message}`,
      error.major,
      error.minor,
    );
  }

  /** Creates the server's side of a security context, for any service whose key is in the keytab. */
  accept(): GssContext {
    // biome-ignore lint/complexity/noArguments: untyped callers can pass options, but the type must not invite them
    checkOptions(arguments[0], NO_OPTION_NAMES);
    const { functions } = this;
    const client = outParameter();
    const lifetime = outParameter();
    const context: NativeContext = new NativeContext(this, async (token, output) => {
      const others = [null, client, null, output, null, lifetime, null];
      const status = await this.callAsync(
        functions.gss_accept_sec_context,
        context.handle,
        null,
        token,
        ...others,
      );
      if (status === 0) {
        context.peer = this.nameOf(client);
        context.expiresAtMs = expiryOf(lifetime);
      }
      return status;
    });
    return context;
  }

  /** @internal */
  call(name: keyof Functions, ...args: readonly (Pointer | number)[]): void {
    this.check(this.functions[name], ...args);
  }

  /** Runs `call` with an empty `gss_buffer_desc`, and returns the bytes that the library put there. @internal */
  bytesFrom(call: (output: Buffer) => void): Uint8Array {
    const output = this.memory.description();
    call(output);
    return this.memory.take(output);
  }

  /** @internal */
  describe(bytes: Uint8Array): Buffer {
    return this.memory.describe(bytes);
  }

  private nameOf(name: Buffer): string {
    const text = this.bytesFrom((output) =>
      this.check(this.functions.gss_display_name, pointerIn(name), output, null),
    );
    this.functions.gss_release_name(outParameter(), name);
    return Buffer.from(text).toString();
  }

  private check(call: StatusFunction, ...args: readonly (Pointer | number)[]): void {
    const minor = outParameter();
    const major = call(minor, ...args);
    if ((major & ERRORS) !== 0) throw this.errorOf(major, minor.readUInt32LE());
  }

  /** Calls a library function on a worker thread, because it may block on the network. Returns the major status. */
  private async callAsync(call: StatusFunction, ...args: readonly unknown[]): Promise<number> {
    const minor = outParameter();
    const major = await new Promise<number>((resolve, reject) => {
      call.async(minor, ...args, (error: Error | null, status: number) => {
        // Referring to `args` here keeps their memory from being garbage-collected while the C function runs.
        if (error === null && args.length > 0) resolve(status);
        else reject(error);
      });
    });
    if ((major & ERRORS) !== 0) throw this.errorOf(major, minor.readUInt32LE());
    return major;
  }

  private errorOf(major: number, minor: number): GssError {
    const texts = [
      this.statusText(major, CODE_OF_GSS),
      ...(minor === 0 ? [] : [this.statusText(minor, CODE_OF_MECHANISM)]),
    ];
    return new GssError(texts.join(": "), major >>> 0, minor);
  }

  private statusText(status: number, kind: number): string {
    const text = this.bytesFrom((output) => {
      this.functions.gss_display_status(outParameter(), status >>> 0, kind, null, outParameter(), output);
    });
    return Buffer.from(text).toString();
  }
}

/**
 * Returns the name of the in-memory ticket cache for a keytab. The name changes whenever the keytab file does, because
 * the new contents may be for another principal.
 */
async function memoryCacheFor(keytab: string): Promise<string> {
  // Ignore a failed stat. The GSS-API library reports a missing file itself, and some keytabs are not files.
  const file = await stat(keytab.replace(/^(WR)?FILE:/, "")).catch(() => undefined);
  return file === undefined ? `MEMORY:${keytab}` : `MEMORY:${keytab}:${file.ino}:${file.ctimeMs}`;
}

function expiryOf(lifetime: Buffer): number | undefined {
  const seconds = lifetime.readUInt32LE();
  return seconds === INDEFINITE ? undefined : Date.now() + 1000 * seconds;
}

/** Performs one step of establishing a context. Resolves with the major status, or rejects if that is an error. */
type Exchange = (token: Buffer | null, output: Buffer) => Promise<number>;

class NativeContext implements GssContext {
  peer = "";
  expiresAtMs: number | undefined;
  onClose: () => void = () => {};
  /** Where the library keeps its pointer to the context. */
  readonly handle: Buffer = outParameter();
  private readonly gss: Gssapi;
  private readonly exchange: Exchange;
  private isClosed = false;

  constructor(gss: Gssapi, exchange: Exchange) {
    this.gss = gss;
    this.exchange = exchange;
  }

  async step(token: Uint8Array | undefined): Promise<GssStep> {
    const { gss } = this;
    const input = token === undefined ? null : gss.describe(token);
    const output = gss.describe(new Uint8Array(0)).fill(0);
    let answer: Uint8Array = new Uint8Array(0);
    let status: number;
    try {
      status = await this.exchange(input, output);
    } finally {
      // Copy and free the output token even if the step failed, because the GSS-API library may still have allocated
      // it.
      answer = gss.bytesFrom((description) => void description.set(output));
    }
    return {
      token: answer.length === 0 ? undefined : answer,
      isEstablished: (status & CONTINUE_NEEDED) === 0,
    };
  }

  getMic(message: Uint8Array): Uint8Array {
    const input = this.gss.describe(message);
    return this.gss.bytesFrom((output) => this.gss.call("gss_get_mic", this.pointer, 0, input, output));
  }

  verifyMic(message: Uint8Array, mic: Uint8Array): void {
    this.gss.call("gss_verify_mic", this.pointer, this.gss.describe(message), this.gss.describe(mic), null);
  }

  wrap(message: Uint8Array): Uint8Array {
    const input = this.gss.describe(message);
    return this.gss.bytesFrom((output) => this.gss.call("gss_wrap", this.pointer, 1, 0, input, null, output));
  }

  unwrap(wrapped: Uint8Array): Uint8Array {
    const input = this.gss.describe(wrapped);
    const isEncrypted = outParameter();
    const message = this.gss.bytesFrom((output) =>
      this.gss.call("gss_unwrap", this.pointer, input, output, isEncrypted, null),
    );
    if (isEncrypted.readInt32LE() === 0) throw new GssError("the message is not encrypted", 0);
    return message;
  }

  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    // Delete the native security context only if it exists. Its handle is null if the first handshake step failed.
    if (pointerIn(this.handle) !== 0n) this.gss.call("gss_delete_sec_context", this.handle, null);
    this.onClose();
  }

  /** The context's native pointer. Throws after `close`, because the library would use the freed memory. */
  private get pointer(): bigint {
    if (this.isClosed) throw new GssError("the security context is closed", 0);
    return pointerIn(this.handle);
  }
}
