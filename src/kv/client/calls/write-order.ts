import { toLatin1 } from "../../protocol/model/latin1.ts";
import type { KvCallOptions } from "../arguments/call-options.ts";
import { signalOf, throwIfAborted } from "../arguments/read-arguments.ts";
import type { ClientWorld } from "../client-world.ts";
import { KvUnavailableError } from "../errors.ts";
import { WAITING_WRITES_BYTES_MAX } from "../policy.ts";
import { type BacklogContext, isResult, KeyBacklog } from "./key-backlog.ts";
import type { Lifecycle } from "./lifecycle.ts";
import type { PendingWrites } from "./pending-writes.ts";
import type { KeyWrite, Request, SeriesKind } from "./waiting-write.ts";

/** The part of `ClientCore` that a waiting write needs. */
interface Client {
  readonly world: ClientWorld;
  readonly writes: PendingWrites;
  readonly lifecycle: Lifecycle;
  timeoutOf(options: KvCallOptions): number;
}

const NO_VALUE = new Uint8Array(0);

/** Makes the puts and deletes of each key take effect in the order of the calls (rule 10.2). */
export class WriteOrder {
  private readonly client: Client;
  private readonly context: BacklogContext;
  /** The keys with a running write. A key has a backlog only once a second write has arrived. */
  private readonly backlogs = new Map<string, KeyBacklog | undefined>();

  constructor(client: Client) {
    const { world, writes } = client;
    this.client = client;
    this.context = { world, writes, waitingBytes: 0, withoutSeriesUntilMs: Number.NEGATIVE_INFINITY };
  }

  /**
   * Runs `send` after the earlier writes of `key`.
   * @param series  for an unconditional put of `value`, a way to send it together with its neighbours instead
   */
  run<Result>(
    key: Uint8Array,
    limits: KvCallOptions,
    send: KeyWrite<Result>,
    value: Uint8Array = NO_VALUE,
    series?: SeriesKind,
  ): Promise<Result> {
    const name = toLatin1(key);
    if (this.backlogs.has(name))
      return this.runInTurn(name, key, limits, { send, value, series }) as Promise<Result>;
    this.backlogs.set(name, undefined);
    return this.runNow(name, limits, send);
  }

  private async runNow<Result>(name: string, limits: KvCallOptions, send: KeyWrite<Result>): Promise<Result> {
    let hasResult = true;
    try {
      return await send(limits);
    } catch (error) {
      hasResult = isResult(error);
      throw error;
    } finally {
      const backlog = this.backlogs.get(name);
      if (backlog === undefined) this.backlogs.delete(name);
      else this.drain(name, backlog, hasResult);
    }
  }

  private drain(name: string, backlog: KeyBacklog, hasProgress: boolean): void {
    void backlog.drain(hasProgress, () => this.backlogs.delete(name));
  }

  private runInTurn(
    name: string,
    key: Uint8Array,
    limits: KvCallOptions,
    { send, value, series }: Pick<Request, "send" | "value" | "series">,
  ): Promise<unknown> {
    const { client, context } = this;
    return client.lifecycle.run(() => {
      const signal = signalOf(limits);
      const timeoutMs = client.timeoutOf(limits);
      throwIfAborted({ signal });
      const backlog = this.backlogs.get(name) ?? new KeyBacklog(context, key);
      this.backlogs.set(name, backlog);
      if (context.waitingBytes + backlog.bytesOf({ value }) > WAITING_WRITES_BYTES_MAX)
        throw new KvUnavailableError(
          `the write was not sent, because ${WAITING_WRITES_BYTES_MAX >> 20} MiB of writes already wait behind earlier writes of their keys; await some of them first`,
          [],
        );
      const hasOwnTimeout = limits.timeoutMs !== undefined;
      return backlog.add({ send, value, series, timeoutMs, hasOwnTimeout, signal });
    });
  }
}
