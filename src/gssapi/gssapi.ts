import { stat } from "node:fs/promises";
import { warnOfIgnoredOptions } from "../oncrpc/ignored-options.ts";
import { type GssContext, GssError, type GssStep } from "../oncrpc/index.ts";
import {
  type Koffi,
  loadKoffi,
  Memory,
  type Pointer,
  place,
  pointerIn,
  type StatusFunction,
} from "./native.ts";

const LIBRARY = "libgssapi_krb5.so.2";

/** The parameters of the functions that are called: a letter each, `p` for a pointer and `i` for an int. */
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
 * 1.2.840.113554.1.2.1.4, GSS_C_NT_HOSTBASED_SERVICE, and 1.2.840.113554.1.2.2, Kerberos 5 (RFC 2744, RFC
 * 4121).
 */
const HOST_BASED_SERVICE = Buffer.from("2a864886f71201020104", "hex");
/** 1.2.840.113554.1.2.2.1, GSS_KRB5_NT_PRINCIPAL_NAME (RFC 1964 §2.1.1). */
const PRINCIPAL = Buffer.from("2a864886f71201020201", "hex");
const KERBEROS = Buffer.from("2a864886f712010202", "hex");

/** Mutual authentication, confidentiality, integrity; RFC 2203 §5.2.2 wants no more. */
const REQUESTED_FLAGS = 2 | 16 | 32;
/** Errors are in the upper half of a status; GSS_S_CONTINUE_NEEDED is in the lower (RFC 2744 §3.9.1). */
const ERRORS = 0xffff_0000;
const CONTINUE_NEEDED = 1;
/** GSS_C_INDEFINITE, of a lifetime in seconds. */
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
  /** Loaded when it is needed: it is an extension, which not every library has. */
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
    warnOfIgnoredOptions("Gssapi.initiate", options, { reads: ["cache", "keytab"] });
    const { functions, memory } = this;
    const name = place();
    const type = memory.describe(service.includes("/") ? PRINCIPAL : HOST_BASED_SERVICE);
    this.check(functions.gss_import_name, memory.describe(Buffer.from(service)), type, name);
    const target = pointerIn(name);
    const mechanism = memory.describe(KERBEROS);
    const own = place();
    const lifetime = place();
    const context: NativeContext = new NativeContext(this, async (token, output) => {
      const none: Pointer = null;
      const request = [target, mechanism, REQUESTED_FLAGS, 0, none, token, none, output, none, lifetime];
      try {
        if (token === null) await this.acquire(options, own);
        const status = await this.later(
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
      functions.gss_release_name(place(), name);
      functions.gss_release_cred(place(), own);
    };
    return context;
  }

  /** @param own  gets the credential; it stays empty for the default one */
  private async acquire({ cache, keytab }: GssInitiateOptions, own: Buffer): Promise<void> {
    if (cache === undefined && keytab === undefined) return;
    const ccache = cache ?? (await memoryCacheFor(keytab!));
    const store = this.memory.keyValueSet(
      keytab === undefined ? { ccache } : { ccache, client_keytab: keytab },
    );
    await this.later(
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

  /** The library tells details only to the thread that has failed. Whether there are tickets can be asked again here. */
  private explained(error: GssError, service: string, { cache, keytab }: GssInitiateOptions): GssError {
    const from = keytab ?? cache;
    let { message } = error;
    if (error.code === "GSS_S_NO_CRED" && from === undefined) {
      const minor = place();
      const own = place();
      const mechanisms = this.memory.oidSet(KERBEROS);
      const major = this.functions.gss_acquire_cred(minor, null, 0, mechanisms, TO_INITIATE, own, null, null);
      if (major !== 0) ({ message } = this.errorOf(major, minor.readUInt32LE()));
      this.functions.gss_release_cred(place(), own);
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
    warnOfIgnoredOptions("Gssapi.accept", arguments[0]);
    const { functions } = this;
    const client = place();
    const lifetime = place();
    const context: NativeContext = new NativeContext(this, async (token, output) => {
      const others = [null, client, null, output, null, lifetime, null];
      const status = await this.later(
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

  /** What a function writes as a description of bytes. @internal */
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
    this.functions.gss_release_name(place(), name);
    return Buffer.from(text).toString();
  }

  private check(call: StatusFunction, ...args: readonly (Pointer | number)[]): void {
    const minor = place();
    const major = call(minor, ...args);
    if ((major & ERRORS) !== 0) throw this.errorOf(major, minor.readUInt32LE());
  }

  /** Calls on another thread, since the function may ask a server. Returns the status. */
  private async later(call: StatusFunction, ...args: readonly unknown[]): Promise<number> {
    const minor = place();
    const major = await new Promise<number>((resolve, reject) => {
      call.async(minor, ...args, (error: Error | null, status: number) => {
        // The arguments are memory that the function uses until now.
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
      this.functions.gss_display_status(place(), status >>> 0, kind, null, place(), output);
    });
    return Buffer.from(text).toString();
  }
}

/** Each version of a keytab gets its own ticket cache, because a new version may hold another principal. */
async function memoryCacheFor(keytab: string): Promise<string> {
  // The library reports a missing file, and also supports keytabs that are not files.
  const file = await stat(keytab.replace(/^(WR)?FILE:/, "")).catch(() => undefined);
  return file === undefined ? `MEMORY:${keytab}` : `MEMORY:${keytab}:${file.ino}:${file.ctimeMs}`;
}

function expiryOf(lifetime: Buffer): number | undefined {
  const seconds = lifetime.readUInt32LE();
  return seconds === INDEFINITE ? undefined : Date.now() + 1000 * seconds;
}

/** One step of establishing a context. Returns the status, whose errors it throws. */
type Exchange = (token: Buffer | null, output: Buffer) => Promise<number>;

class NativeContext implements GssContext {
  peer = "";
  expiresAtMs: number | undefined;
  onClose: () => void = () => {};
  /** Where the library keeps its pointer to the context. */
  readonly handle: Buffer = place();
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
      // The library may have a token for the other side also when it fails: its memory is ours to free.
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
    const isEncrypted = place();
    const message = this.gss.bytesFrom((output) =>
      this.gss.call("gss_unwrap", this.pointer, input, output, isEncrypted, null),
    );
    if (isEncrypted.readInt32LE() === 0) throw new GssError("the message is not encrypted", 0);
    return message;
  }

  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    // There is none where the first step has failed.
    if (pointerIn(this.handle) !== 0n) this.gss.call("gss_delete_sec_context", this.handle, null);
    this.onClose();
  }

  /** The library trusts it: one that was freed must not reach it. */
  private get pointer(): bigint {
    if (this.isClosed) throw new GssError("the security context is closed", 0);
    return pointerIn(this.handle);
  }
}
