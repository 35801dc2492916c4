import type { OnEvent } from "../events/events.ts";
import type { FirstAdmins } from "../front/client-port.ts";
import { KvServerError } from "../platform/server-error.ts";
import { Access } from "../protocol/model/access.ts";
import { DEFAULT_ADMINS, firstRules } from "../protocol/model/first-rules.ts";
import { isAt } from "./compares.ts";
import { hasCode, Refused } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { ACCESS_KEY, RESERVED_KEYS } from "./keys.ts";
import { pairsIn } from "./pair.ts";
import { TXN } from "./protocol.ts";
import { type EtcdParts, EtcdReader } from "./reader.ts";
import { storedForm } from "./stored-rights.ts";

/** The revision of an etcd cluster that has never been written to. */
const UNUSED_REVISION = 1;

const UNDECIDED =
  "etcd has been used, but holds no permissions of Sundial, so every certificate could read and write all its keys; name the administrators, as in --admin=user:admin, or add --admin=anyone to serve every certificate as before";

/**
 * Stores the first permissions in an etcd that has none (ADR 65). An earlier release need not have left any record in
 * etcd, so the gateway does not guess whether an etcd with other data is new to Sundial.
 */
export class GatewayFirstRules {
  private readonly parts: EtcdParts;
  private readonly admins: FirstAdmins | undefined;
  private readonly onEvent: OnEvent;
  /** Set if etcd was too full to record that it stays open. */
  private isOpenWithoutRecord = false;
  /** Set once the gateway has seen permissions. Their loss must not open the store. */
  private wasClosed = false;

  /** @param admins  undefined if the gateway serves whatever permissions it finds */
  constructor(parts: EtcdParts, admins: FirstAdmins | undefined, onEvent: OnEvent) {
    this.parts = parts;
    this.admins = admins;
    this.onEvent = onEvent;
  }

  /** Whether etcd may lack a record of permissions. That is true again if the record is deleted. */
  get areDue(): boolean {
    return this.admins !== undefined && this.parts.rights.access.version === 0 && !this.isOpenWithoutRecord;
  }

  /**
   * Makes one attempt if the permissions are due. Resolves with false if they still are.
   * @throws KvServerError `USAGE` if the operator must decide
   */
  async ensure(): Promise<boolean> {
    try {
      if (this.areDue) await this.decide(this.parts.etcd.newCall());
    } catch (error) {
      // The next health check or request tries again.
      if (!(error instanceof Refused)) throw error;
    }
    this.wasClosed ||= !this.parts.rights.access.isOpen;
    return !this.areDue;
  }

  private async decide(call: EtcdCall): Promise<void> {
    const reader = new EtcdReader(this.parts, call);
    const [records] = await reader.read([{ ...RESERVED_KEYS, limit: 1, keysOnly: true }]);
    if (!this.areDue) return;
    if (this.admins !== "default") return this.close(call, this.admins!);
    if (pairsIn(records).length > 0 && !this.wasClosed) return this.keepOpen(call);
    if (reader.revision === UNUSED_REVISION) return this.close(call, DEFAULT_ADMINS);
    throw new KvServerError("USAGE", UNDECIDED);
  }

  private async close(call: EtcdCall, admins: readonly string[]): Promise<void> {
    if (await this.store(call, new Access(firstRules(admins).granted)))
      this.onEvent({ kind: "closed", admins });
  }

  /** Stores an empty list of permissions, because the records that show earlier use of Sundial can expire. */
  private async keepOpen(call: EtcdCall): Promise<void> {
    try {
      await this.store(call, new Access());
    } catch (error) {
      if (!hasCode(error, "NO_SPACE")) throw error;
      this.isOpenWithoutRecord = true;
    }
  }

  /** Resolves with false if another gateway has stored permissions first. */
  private async store(call: EtcdCall, access: Access): Promise<boolean> {
    const { etcd, rights } = this.parts;
    const look = { range: { key: ACCESS_KEY } };
    const request = {
      compare: [isAt(ACCESS_KEY, 0)],
      success: [{ put: { key: ACCESS_KEY, value: storedForm(access) } }, look],
      failure: [look],
    };
    const { epoch } = rights;
    const { succeeded, responses } = await etcd.ask(call, "repeatable", TXN, request);
    rights.answered(responses.slice(-1), call.revision, epoch);
    return succeeded;
  }
}
