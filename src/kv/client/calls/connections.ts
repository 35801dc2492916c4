import { WatchLines } from "../watches/watch-lines.ts";
import type { ServerList } from "./server-list.ts";

/** A client's connections, separated by the kind of traffic so that no kind delays another. */
export class Connections {
  /** The connections for reads and writes. */
  readonly data: ServerList;
  /** The connections for the long polls of watches, whose responses can be large. */
  readonly watches: WatchLines;
  /**
   * The connections for the long polls that wait for a lock. These calls also renew the waiter's entry in the queue.
   */
  readonly lockWaits: WatchLines;
  private controlServers: ServerList | undefined;

  constructor(data: ServerList) {
    this.data = data;
    this.watches = new WatchLines(data);
    this.lockWaits = new WatchLines(data, () => this.control);
  }

  /** The connections for the small calls that acquire, renew and release locks and leases. */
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
