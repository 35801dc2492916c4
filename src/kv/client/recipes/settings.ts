/** Live settings (section 21). Their tests are `test/kv/client/recipes/settings.test.ts` and the shared scenarios. */
import type { Buffer } from "node:buffer";
import { kindOf } from "../../../base/options.ts";
import { ArgumentError } from "../arguments/argument-error.ts";
import type { KvCallOptions } from "../arguments/call-options.ts";
import { type KnownOptions, knownOptions } from "../arguments/known-options.ts";
import { checkedInteger, limitsOf, signalOf } from "../arguments/read-arguments.ts";
import { notify } from "../calls/callbacks.ts";
import type { KvDecodeError, KvError } from "../errors.ts";
import type { KvSchema } from "../keys/codecs.ts";
import { CACHE_MAX_BYTES } from "../policy.ts";
import { DocumentFollower, type FollowerOptions } from "./document-follower.ts";
import { SettingsReader } from "./settings-value.ts";
import type { Store } from "./store.ts";

/** The options of `KvClient.config`. `timeoutMs` and `signal` apply only to the first load. */
export interface KvConfigOptions extends KvCallOptions {
  /**
   * A private file in which the client keeps the last valid settings. It is used if the first load fails with an outage,
   * or finds invalid settings. Default: none.
   */
  readonly fallbackFile?: string | undefined;
  /**
   * Called with a `KvDecodeError` for each invalid change, and with the error that ends the settings, such as
   * `OUT_OF_LIMITS`. The last valid value stays. Default: a process warning.
   */
  readonly onError?: ((error: KvError) => void) | undefined;
  /** The settings end with `KvLimitError` if their keys and values exceed this size. Default: 64 MiB. */
  readonly maxBytes?: number | undefined;
  /** If true, and there is no usable fallback file, the first load is repeated until a server responds. Default: false. */
  readonly waitForCluster?: boolean | undefined;
}

const VALUES_OPTIONS: KnownOptions = knownOptions<Pick<KvCallOptions, "signal">>({ signal: "value" });

/**
 * A document as one validated value that follows the store, also after a restore. An invalid change, an outage or a denial
 * leaves the last valid value in place. Iterate it to get the current value, and then each new one.
 */
export class KvConfig<Value> {
  private readonly follower: DocumentFollower<Value, KvDecodeError>;

  /** @internal See `KvClient.config`. */
  static async open<Value>(
    store: Store,
    prefixes: readonly Buffer[],
    schema: KvSchema<Value>,
    options: KvConfigOptions,
  ): Promise<KvConfig<Value>> {
    checkArguments(prefixes, schema, options);
    const { core } = store;
    const { fallbackFile, waitForCluster, onError } = options;
    const reader = new SettingsReader(prefixes, schema);
    const warn = (message: string, code: string): void => core.world.warn?.(message, code);
    const report = (error: KvError, problem: string, code: string): void => {
      if (onError === undefined) warn(`${reader.subject} ${problem}`, code);
      else notify(core.world, "onError", () => onError(error));
    };
    const following: FollowerOptions<Value, KvDecodeError> = {
      prefixes,
      fallbackFile,
      waitForCluster,
      maxBytes: checkedInteger("maxBytes", options.maxBytes ?? CACHE_MAX_BYTES),
      read: (state, limits) => reader.read(state, core.deadlineOf(limits)),
      onInvalid({ error, summary }) {
        const problem = `are invalid, and keep their last valid value: ${summary}. The option onError receives the details`;
        report(error, problem, "SUNDIAL_INVALID_VALUE");
      },
      onEnd: (error) =>
        report(error, `have stopped following the store: ${error.message}`, "SUNDIAL_CACHE_ENDED"),
      warn,
    };
    return new KvConfig(await DocumentFollower.open(store, following, limitsOf(options)));
  }

  private constructor(follower: DocumentFollower<Value, KvDecodeError>) {
    this.follower = follower;
  }

  /** The last valid value. Reading it makes no request, and never throws. A change replaces the whole object. */
  get value(): Value {
    return this.follower.latest!.value;
  }

  /** False while `value` may be outdated: during an outage or a denial, after an invalid change, and after the end. */
  get isCurrent(): boolean {
    return this.follower.isCurrent;
  }

  /**
   * Yields the current value, and then the newest value after each valid change. A slow loop skips values. The loop ends
   * without an error when `signal` is aborted, or the settings or their client are closed.
   */
  values(options: Pick<KvCallOptions, "signal"> = {}): AsyncGenerator<Value, void> {
    return this.follower.versions(({ value }) => value, signalOf(VALUES_OPTIONS.check(options)));
  }

  /** The same as `values()`. */
  [Symbol.asyncIterator](): AsyncGenerator<Value, void> {
    return this.values();
  }

  /** Stops following the store, and waits for a pending write of the fallback file. `value` stays readable. */
  close(): Promise<void> {
    return this.follower.close();
  }

  /** Calls `close()` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

function checkArguments(
  prefixes: readonly Buffer[],
  schema: KvSchema<unknown>,
  options: KvConfigOptions,
): void {
  const { fallbackFile, onError } = options;
  const prefix = prefixes.find((one) => !String(one).endsWith("/"));
  if (prefix !== undefined)
    throw new ArgumentError(
      `the prefix of settings must end with a slash, as in "shop/"; got ${JSON.stringify(String(prefix))}`,
    );
  if (typeof schema?.["~standard"]?.validate !== "function")
    throw new TypeError(`config() takes a Standard Schema, such as a Zod schema; got ${kindOf(schema)}`);
  if (fallbackFile !== undefined && typeof fallbackFile !== "string")
    throw new TypeError(`fallbackFile must be a string; got ${kindOf(fallbackFile)}`);
  if (fallbackFile === "") throw new ArgumentError("fallbackFile is empty; give a path, or leave it out");
  if (onError !== undefined && typeof onError !== "function")
    throw new TypeError(`onError must be a function; got ${kindOf(onError)}`);
}
