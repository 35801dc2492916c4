import type { ServerList } from "./server-list.ts";
import { WatchLines } from "./watch-lines.ts";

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
    this.watches = new WatchLines(() => data.patient());
    this.lockWaits = new WatchLines(() => separateFrom(this.control));
  }

  /** For the small calls that acquire, renew and release locks and leases. */
  get control(): ServerList {
    this.controlServers ??= this.data.world.isInProcess === true ? this.data : separateFrom(this.data);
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

/** Returns the same servers over new connections, starting with the server that is known to work. */
function separateFrom(servers: ServerList): ServerList {
  const separate = servers.patient();
  separate.prefer(separate.endpoints[servers.endpoints.indexOf(servers.preferred)]!);
  return separate;
}
