import { encodeXdr } from "../../../xdr/index.ts";
import { Access } from "../../protocol/model/access.ts";
import { fromLatin1 } from "../../protocol/model/latin1.ts";
import type { StateItemChange } from "../store/checkpoint-writer.ts";
import { ClusterLevel } from "./cluster-level.ts";
import { ClusterSecret } from "./cluster-secret.ts";
import { ClusterSettings } from "./cluster-settings.ts";
import { LeaseHistory } from "./lease-history.ts";
import { LeaseTable } from "./leases.ts";
import { type Item, itemCodec, lastingItem, type Section } from "./section.ts";
import { type SessionLimits, SessionTable } from "./sessions.ts";
import { Stamps } from "./stamps/stamps.ts";

/** All replicated state other than keys. */
export class Sections {
  readonly featureLevel: ClusterLevel = new ClusterLevel();
  readonly settings: ClusterSettings = new ClusterSettings();
  readonly access: Access = new Access();
  readonly secret: ClusterSecret = new ClusterSecret();
  readonly leaseHistory: LeaseHistory = new LeaseHistory(this.featureLevel);
  readonly lockHistory: LeaseHistory = new LeaseHistory(this.featureLevel, "lock history");
  readonly leases: LeaseTable = new LeaseTable(this.leaseHistory, this.lockHistory);
  readonly stamps: Stamps = new Stamps();
  readonly sessions: SessionTable;
  private readonly all: readonly Section[];
  private readonly limits: SessionLimits | undefined;

  /** @param limits the limits of the session table. Default: the standard limits. */
  constructor(limits?: SessionLimits) {
    this.limits = limits;
    this.sessions = new SessionTable(this.featureLevel, limits);
    this.all = [
      this.sessions,
      this.featureLevel,
      inOneItem("upkeep", this.settings),
      inOneItem("access", this.access),
      this.secret,
      this.leases,
      this.leaseHistory,
      this.lockHistory,
      this.stamps.clock,
      this.stamps.table,
    ];
  }

  /** Creates empty sections with the same limits, to be filled from another server's snapshot. */
  successor(): Sections {
    return new Sections(this.limits);
  }

  /**
   * Loads checkpoint items. Their order within a call is free, but each call's items must have been used more recently
   * than the previous call's. An item that no section owns is ignored: it belongs to a higher feature level, at which
   * this server refuses to run.
   */
  restore(items: readonly (readonly [id: string, item: Item])[]): void {
    const oldestFirst = [...items].sort(([, a], [, b]) => a.lastUsedIndex - b.lastUsedIndex);
    for (const [id, item] of oldestFirst) this.all.find((section) => section.owns(id))?.restore(id, item);
  }

  /** Returns the items that have changed since the last call, for the next checkpoint to write or remove. */
  takeChanges(): StateItemChange[] {
    return this.all.flatMap((section) =>
      Array.from(section.takeChanged(), (id) => {
        const item = section.save(id);
        return { id: fromLatin1(id), state: item === undefined ? null : encodeXdr(itemCodec, item) };
      }),
    );
  }
}

function inOneItem(own: string, state: ClusterSettings | Access): Section {
  return {
    owns: (id) => id === own,
    takeChanged: () => (state.takeChanged() ? [own] : []),
    save: () => lastingItem(0, state.save()),
    restore: (_id, { content }) => state.restore(content),
  };
}
