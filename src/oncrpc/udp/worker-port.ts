import { createHash } from "node:crypto";
import { closeSync, fstatSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { describeSystemError, errnoOf } from "../../base/system-error.ts";
import { formatAddress, type HostPort } from "../address.ts";
import { type InheritedSocket, inheritedName, isInherited } from "../stream/inherited-socket.ts";
import { type ListenAddress, listenFailed } from "../stream/listener.ts";
import { takePublicLock } from "./public-lock.ts";
import type { UdpSettings } from "./udp-limits.ts";
import { listenUdp, type UdpListener, type UdpListenerOwner, type UdpPort } from "./udp-listener.ts";
import { reportListening, type WorkerGroup, workerGroup } from "./worker-group.ts";
import { type AwaitedLock, type HeldLock, WorkerLock } from "./worker-lock.ts";

/** The first delay before retrying to take over another worker's port. It doubles, with a warning at the maximum. */
const TAKEOVER_RETRY_MIN_MS = 2;
const TAKEOVER_RETRY_MAX_MS = 512;
/** How much longer than its timeouts a disconnecting worker may take to close its port. */
const LEAVING_MARGIN_MS = 5_000;

type Place = ListenAddress | InheritedSocket;

export interface WorkerPortOwner extends UdpListenerOwner {
  /** The numbers of the programs that the server serves. */
  readonly programs: readonly number[];
}

/** The lock names of this worker's open UDP ports, kept so that each new port gets a distinct name. */
const namesInUse = new Set<string>();

/**
 * Listens on a UDP port, together with the other workers if this process is a `node:cluster` worker.
 * @throws RpcTransportError `LISTEN_FAILED`
 */
export async function listenUdpWithWorkers(
  place: Place,
  settings: UdpSettings,
  owner: WorkerPortOwner,
): Promise<UdpPort> {
  const group = settings.exclusive === true ? undefined : await workerGroup();
  if (group === undefined) return listenUdp(place, settings, owner);
  return new WorkerPort(group, place, settings, owner).open();
}

/**
 * A UDP port that several workers listen on. Only the worker that holds the port's lock has a socket, so all calls meet one
 * duplicate request cache, and the socket need not allow other sockets on its port. The other workers stand by, and
 * contend for the lock again when it is released.
 */
class WorkerPort implements UdpPort {
  address!: HostPort;
  private readonly group: WorkerGroup;
  private readonly settings: UdpSettings;
  private readonly owner: WorkerPortOwner;
  private readonly name: string;
  private readonly closing = new AbortController();
  /** The address to listen on. After `open`, port 0 is replaced by the assigned port. */
  private place: Place;
  private lock: WorkerLock;
  /** The UDP listener, or undefined while this worker is not the one that serves the port. */
  private listener: UdpListener | undefined;

  constructor(group: WorkerGroup, place: Place, settings: UdpSettings, owner: WorkerPortOwner) {
    this.group = group;
    this.place = place;
    this.settings = settings;
    this.owner = owner;
    this.name = portName(place, owner.programs);
    this.lock = new WorkerLock(group.secret, this.name);
  }

  async open(): Promise<this> {
    namesInUse.add(this.name);
    const role = await this.serveOrStandBy().catch((error: unknown) => {
      namesInUse.delete(this.name);
      throw error;
    });
    this.address = role === undefined ? this.listener!.address : announcedAddress(role);
    if (!isInherited(this.place)) this.place = { ...this.place, ...this.address };
    if (role !== undefined) void this.standBy(role);
    const { disconnecting } = this.group;
    // If the worker is already disconnecting, defer the close, so that the server has registered this port by then.
    if (disconnecting.aborted) setImmediate(this.disconnect);
    else disconnecting.addEventListener("abort", this.disconnect);
    reportListening(this.address.host, this.address.port);
    return this;
  }

  sweep(nowMs: number): void {
    this.listener?.sweep(nowMs);
  }

  close(): void {
    if (this.listener === undefined) this.ended();
    else this.listener.close();
  }

  abandon(): void {
    if (this.listener === undefined) this.ended();
    else this.listener.abandon();
  }

  /**
   * A disconnecting worker must let go of the port, or it would never exit. It needs the port to answer its calls in
   * flight, and no other worker can serve meanwhile, so it also answers new calls.
   */
  private readonly disconnect = (): void => {
    if (this.listener === undefined) this.ended();
    else this.listener.closeWhenIdle(this.owner.closeTimeoutMs);
  };

  /** @returns the lock to wait for, or undefined if this worker now serves the port */
  private async serveOrStandBy(): Promise<AwaitedLock | undefined> {
    const lock = await this.lock.contend(this.closing.signal).catch((error: unknown) => {
      throw listenFailed(describePlace(this.place), error);
    });
    if (lock !== undefined && "released" in lock) return lock;
    // `lock` is undefined if an unrelated process has taken its name. Serve anyway: only one worker can bind the port.
    try {
      await this.serve(lock);
    } catch (error) {
      lock?.release();
      throw error;
    }
    return undefined;
  }

  private async serve(lock: HeldLock | undefined): Promise<void> {
    this.closing.signal.throwIfAborted();
    const onClosed = (): void => {
      lock?.release();
      this.ended();
    };
    const listen = (): Promise<UdpListener> =>
      listenUdp(this.place, this.settings, { ...this.owner, onClosed });
    this.listener = await listen().catch(async (error: unknown) => {
      if (!(error instanceof Error) || errnoOf(error.cause) !== "EADDRINUSE") throw error;
      await this.predecessorLeft();
      return listen();
    });
    lock?.announce(JSON.stringify(this.listener.address));
    if (this.closing.signal.aborted) this.listener.abandon();
    else void this.markAsServing();
  }

  /**
   * Waits for a disconnecting worker that still serves the port, if there is one. The primary discards the group's secret
   * when its last worker begins to disconnect, so that worker's lock is unknown to the workers that start later.
   */
  private async predecessorLeft(): Promise<void> {
    const patienceMs = 2 * this.owner.closeTimeoutMs + LEAVING_MARGIN_MS;
    const release = await takePublicLock(this.markerName, patienceMs, this.group.disconnecting);
    release();
  }

  /** Holds the lock that `predecessorLeft` waits for, until this port is closed. */
  private async markAsServing(): Promise<void> {
    const { signal } = this.closing;
    const release = await takePublicLock(this.markerName, 0);
    if (signal.aborted) release();
    else signal.addEventListener("abort", release);
  }

  private get markerName(): string {
    return `worker-${createHash("sha256").update(`${process.ppid} ${this.name}`).digest("hex")}`;
  }

  /** Waits until this worker serves the port, or has closed it. */
  private async standBy(first: AwaitedLock): Promise<void> {
    let awaited: AwaitedLock | undefined = first;
    while (awaited !== undefined) {
      if (announcedAddress(awaited).port !== this.address.port) {
        // The lock now belongs to a new worker that asked for port 0 and got a different port. Switch to a lock that is
        // named after the old port, so that the old port is still served.
        this.lock = new WorkerLock(this.group.secret, `${this.name} ${this.address.port}`);
        awaited.stopWaiting();
      }
      await awaited.released;
      awaited = await this.takeOver();
    }
    // Close the inherited descriptor if this worker never served it, because no socket exists that would close it.
    if (this.listener === undefined && isInherited(this.place)) closeSync(this.place.fd);
  }

  /**
   * Contends for the port after its lock is released. It retries, because the port can outlast the lock of a dying
   * worker by a moment, or another program can take it.
   */
  private async takeOver(): Promise<AwaitedLock | undefined> {
    const { signal } = this.closing;
    for (let pauseMs = TAKEOVER_RETRY_MIN_MS; !signal.aborted; pauseMs *= 2) {
      try {
        return await this.serveOrStandBy();
      } catch (error) {
        if (pauseMs === TAKEOVER_RETRY_MAX_MS && !signal.aborted)
          process.emitWarning(
            `this worker keeps trying to take over a UDP port: ${describeSystemError(error)}`,
          );
        await sleep(Math.min(pauseMs, TAKEOVER_RETRY_MAX_MS), undefined, { signal }).catch(() => {});
      }
    }
    return undefined;
  }

  private ended(): void {
    if (this.closing.signal.aborted) return;
    this.closing.abort();
    this.group.disconnecting.removeEventListener("abort", this.disconnect);
    namesInUse.delete(this.name);
    this.owner.onClosed(this);
  }
}

/**
 * Returns a name that is the same in all workers that are to share a port. As with TCP, a worker's second listener on an
 * address is paired with the second listener of the other workers.
 */
function portName(place: Place, programs: readonly number[]): string {
  const parts = isInherited(place)
    ? [inodeOf(place), place.ipv6 === true]
    : [place.host, place.port, place.ipv6Only === true];
  // For port 0 (any free port), add the program numbers to the name, so that different programs get different ports.
  if (!isInherited(place) && place.port === 0) parts.push(...[...new Set(programs)].sort());
  for (let index = 0; ; index++) {
    const name = `${parts.join(" ")} #${index}`;
    if (!namesInUse.has(name)) return name;
  }
}

/**
 * Returns the inode number of an inherited socket, which is the same in every worker even if the descriptor differs.
 */
function inodeOf(inherited: InheritedSocket): number {
  const description = describePlace(inherited);
  try {
    return fstatSync(inherited.fd).ino;
  } catch (error) {
    throw listenFailed(description, error);
  }
}

function describePlace(place: Place): string {
  return `${isInherited(place) ? inheritedName(place) : formatAddress(place.host, place.port)} (UDP)`;
}

function announcedAddress({ text }: AwaitedLock): HostPort {
  return JSON.parse(text);
}
