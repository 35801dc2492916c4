import { onAbort } from "../../../oncrpc/client/abort-watch.ts";
import { Deadline } from "../../platform/deadline.ts";
import type { ClientWorld } from "../client-world.ts";
import { KvCancelledError, KvLostError } from "../errors.ts";
import type { KeepAlive } from "../locks/keep-alive.ts";
import { CLEANUP_WAIT_MS, SHUTDOWN_CHECK_PAUSE_MS, SHUTDOWN_CHECK_TIMEOUT_MS } from "../policy.ts";
import type { Connections } from "./connections.ts";
import { Tasks } from "./tasks.ts";

/** Resolves with true if the cluster does not respond in time. */
type ClusterCheck = (timeoutMs: number) => Promise<boolean>;

interface ShutdownOptions {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
  /** How long to wait for locks without a callback, if less than `timeoutMs`. The program may have forgotten them. */
  readonly lockWaitMs?: number | undefined;
}

/** Tracks a client's work in progress, and ends it when the client is closed or shut down. */
export class Lifecycle {
  /** The locks and leases that are being renewed. */
  readonly kept: Set<KeepAlive> = new Set();
  /** The callbacks of `withLock` and `lead` that are running, and the `await using` blocks of locks. */
  readonly criticalSections: Tasks = new Tasks();
  /** Lock waits and releases. They need the control connection to finish, even after `close`. */
  readonly cleanups: Tasks = new Tasks();
  /** When each release that still waits for a response was started, on the clock `ClientWorld.bootMs`. */
  readonly unansweredReleases: Map<object, number> = new Map();
  private readonly operations = new Tasks();
  private readonly stopping = new AbortController();
  private readonly closing = new AbortController();
  private readonly world: ClientWorld;
  private readonly connections: Connections;
  private acceptsOperations = true;
  private acceptsCalls = true;
  private drained: Promise<void> | undefined;

  constructor(world: ClientWorld, connections: Connections) {
    this.world = world;
    this.connections = connections;
  }

  /** Aborted when the client starts to close or shut down. */
  get signal(): AbortSignal {
    return this.stopping.signal;
  }

  /** Aborted when the client is closed, which a shutdown does last. */
  get closed(): AbortSignal {
    return this.closing.signal;
  }

  /**
   * Returns a controller that is aborted with a `KvCancelledError` when `signal` is aborted, or when the client starts
   * to close or shut down. The caller must abort it after use, which removes its listeners.
   */
  controller(signal?: AbortSignal): AbortController {
    const controller = new AbortController();
    const follow = (source: AbortSignal, code: KvCancelledError["code"]): void => {
      const abort = (): void => controller.abort(new KvCancelledError(code, false, signal?.reason));
      if (source.aborted) abort();
      if (!controller.signal.aborted) onAbort(controller.signal, onAbort(source, abort));
    };
    follow(this.signal, "CLOSED");
    if (signal !== undefined) follow(signal, "ABORTED");
    return controller;
  }

  /** True while a shutdown waits for the holders of locks and for operations, which can still make calls. */
  get isFinishingWork(): boolean {
    return this.signal.aborted && this.acceptsCalls;
  }

  /** @throws KvCancelledError if the client does not accept calls */
  requireOpen(): void {
    if (!this.acceptsCalls) throw new KvCancelledError("CLOSED", false);
  }

  /** Runs an operation that makes several calls. A shutdown lets it make all of them. */
  async run<Result>(operation: () => Promise<Result>): Promise<Result> {
    if (!this.acceptsOperations) throw new KvCancelledError("CLOSED", false);
    this.operations.begin();
    try {
      return await operation();
    } finally {
      this.operations.end();
    }
  }

  /** Waits up to `waitMs` for a release, which then continues in the background. Its errors are ignored. */
  async cleanUp(release: Promise<unknown>, waitMs: number = CLEANUP_WAIT_MS): Promise<void> {
    await new Deadline(this.world, waitMs).race(this.cleanups.track(release)).catch(() => {});
  }

  close(): void {
    const { connections, cleanups } = this;
    if (connections.data.isClosed) return;
    this.acceptsCalls = false;
    this.stopWaits();
    for (const alive of this.kept) alive.close();
    connections.data.close();
    this.closing.abort();
    if (cleanups.isIdle) connections.closeControl();
    else
      void new Deadline(this.world, CLEANUP_WAIT_MS)
        .race(cleanups.idle())
        .then(() => connections.closeControl());
  }

  /** Resolves at the timeout at the latest. While a callback runs, the client stays open even after that (rule 8.5). */
  async shutdown(
    { timeoutMs, signal, lockWaitMs }: ShutdownOptions,
    isClusterDown: ClusterCheck,
  ): Promise<void> {
    this.drained ??= this.unlessOutage(this.drain(lockWaitMs), isClusterDown);
    const { drained, criticalSections } = this;
    const waitForDrain = (ms: number, stop?: AbortSignal): Promise<unknown> =>
      new Deadline(this.world, ms, stop).race(drained).catch(() => {});
    const finish = (): void => {
      this.abandonLocks();
      this.disconnect();
    };
    await waitForDrain(timeoutMs, signal);
    if (criticalSections.isIdle) finish();
    else
      void criticalSections
        .idle()
        .then(() => waitForDrain(Math.max(timeoutMs, CLEANUP_WAIT_MS)))
        .then(finish);
  }

  /** Waits for `draining`, but closes the client as soon as the cluster is unavailable (rule 8.8). */
  private async unlessOutage(draining: Promise<void>, isClusterDown: ClusterCheck): Promise<void> {
    const drained = draining.then(() => "drained" as const);
    const startMs = this.world.bootMs();
    for (;;) {
      if (await new Deadline(this.world, SHUTDOWN_CHECK_PAUSE_MS).race(drained)) return;
      // A closed client cannot check the cluster.
      if (this.closed.aborted) return draining;
      // The time for which a release had already waited before the shutdown counts towards the limit.
      const silentSinceMs = this.unansweredReleases.values().reduce((a, b) => Math.min(a, b), startMs);
      const timeoutMs = SHUTDOWN_CHECK_TIMEOUT_MS - Math.min(startMs - silentSinceMs, CLEANUP_WAIT_MS);
      const outcome = await Promise.race([drained, isClusterDown(timeoutMs)]);
      if (outcome === "drained") return;
      if (outcome) return this.disconnect();
    }
  }

  /** Closes the client without waiting for its cleanups. */
  private disconnect(): void {
    this.close();
    this.connections.closeControl();
  }

  private stopWaits(): void {
    this.stopping.abort();
    for (const alive of this.kept) alive.requestStop(new KvCancelledError("CLOSED", false));
    this.connections.closeLongPolls();
  }

  private heldLocks(): KeepAlive[] {
    return [...this.kept].filter(({ isLock }) => isLock);
  }

  /** Aborts the signals of the remaining locks, because a holder may watch nothing else, and waits for their release. */
  private async awaitHolders(waitMs: number | undefined): Promise<void> {
    const locks = this.heldLocks();
    for (const lock of locks)
      lock.interrupt(new KvLostError(`${lock.what} must be released: the client is shutting down`));
    const ended = Promise.all(locks.map((lock) => lock.untilEnded()));
    await (waitMs === undefined ? ended : new Deadline(this.world, waitMs).race(ended));
    // A lock may have been passed to an `await using` block meanwhile.
    await this.criticalSections.idle();
    this.abandonLocks();
  }

  /** Stops renewing the locks that were not released in time, so that they expire. */
  private abandonLocks(): void {
    for (const lock of this.heldLocks()) {
      this.world.warn?.(
        `${lock.what} was not released before the shutdown ended, so it expires after its TTL; release it before the shutdown, or when lock.stopping is aborted`,
        "SUNDIAL_LOCK_NOT_RELEASED",
      );
      lock.close();
    }
  }

  /**
   * Waits for critical sections, then the other holders of locks, then operations, then calls, because each needs the
   * next kind to finish. It then revokes the leases. Idle stages are not awaited, so that an idle client rejects the
   * very next call.
   */
  private async drain(lockWaitMs: number | undefined): Promise<void> {
    this.stopWaits();
    if (!this.criticalSections.isIdle) await this.criticalSections.idle();
    if (this.heldLocks().length > 0) await this.awaitHolders(lockWaitMs);
    this.acceptsOperations = false;
    if (!this.operations.isIdle) await this.operations.idle();
    this.acceptsCalls = false;
    await this.connections.data.queue.admitted.idle();
    for (const alive of this.kept) {
      alive.close();
      alive.releaseAtShutdown?.();
    }
    await this.cleanups.idle();
  }
}
