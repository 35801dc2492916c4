import type { KvWatchOk } from "../gen/kv.ts";
import type { ServerList } from "./server-list.ts";
import { SharedCalls } from "./shared-calls.ts";

/** A server takes no more than 1024 calls at a time over one connection. */
const WATCHES_MAX = 500;

export interface KvWatched {
  readonly cluster: number;
  readonly ok: KvWatchOk;
}

/** Connections that some watches share. */
export interface WatchLine {
  readonly servers: ServerList;
  readonly calls: SharedCalls<KvWatched>;
  watches: number;
}

/**
 * Dedicated connections for watches, whose long waits must not delay other calls.
 * The connections close with the last watch, so servers learn at once that nobody is waiting.
 */
export class WatchLines {
  private readonly connect: () => ServerList;
  private readonly lines = new Set<WatchLine>();
  private isClosed = false;

  constructor(connect: () => ServerList) {
    this.connect = connect;
  }

  take(): WatchLine {
    const line = [...this.lines].find(({ watches }) => watches < WATCHES_MAX) ?? this.open();
    line.watches += 1;
    return line;
  }

  giveBack(line: WatchLine): void {
    line.watches -= 1;
    if (line.watches > 0) return;
    this.lines.delete(line);
    line.servers.close();
  }

  close(): void {
    this.isClosed = true;
    for (const { servers } of this.lines) servers.close();
  }

  private open(): WatchLine {
    const line = { servers: this.connect(), calls: new SharedCalls<KvWatched>(), watches: 0 };
    if (this.isClosed) line.servers.close();
    this.lines.add(line);
    return line;
  }
}
