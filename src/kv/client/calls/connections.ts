import { WatchLines } from "../watches/watch-lines.ts";
import type { ServerList } from "./server-list.ts";

/** A client's connections, separated by the kind of traffic so that no kind delays another. */
export class Connections {
  /** For reads and writes. */
  readonly data: ServerList;
  /** For the long polls of watches, whose responses can be large. */
  readonly watches: WatchLines;
  /** For the long polls that wait for a lock. They also renew the waiter's entry in the queue. */
  readonly lockWaits: WatchLines;
  private controlServers: ServerList | undefined;

  constructor(data: ServerList) {
    this.data = data;
    this.watches = new WatchLines(data);
    this.lockWaits = new WatchLines(data, () => this.control);
  }

  /** For the small calls that acquire, renew and release locks and leases. */
  get control(): ServerList {
    if (this.controlServers === undefined) {
      this.controlServers =
        this.data.policy.isInProcess === true ? this.data : this.data.separateConnections();
      this.controlServers.preferSameAs(this.data);
    }
    return this.controlServers;
  }

  closeLongPolls(): void {
    this.watches.close();
    this.lockWaits.close();
  }

  closeControl(): void {
    this.controlServers?.close();
  }
}
