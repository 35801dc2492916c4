import type { OnEvent } from "../events/events.ts";
import type { FirstAdmins } from "../front/client-port.ts";
import { KvServerError } from "../platform/server-error.ts";
import { Access } from "../protocol/model/access.ts";
import { DEFAULT_ADMINS, firstRules } from "../protocol/model/first-rules.ts";
import { isAt } from "./compares.ts";
import { Refused } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { ACCESS_KEY } from "./keys.ts";
import { TXN } from "./protocol.ts";
import { type EtcdParts, EtcdReader } from "./reader.ts";
import { storedForm } from "./stored-rights.ts";

/** The revision of an etcd cluster that has never been written to. */
const UNUSED_REVISION = 1;

const UNDECIDED =
  "etcd has been used, but holds no permissions of Sundial, so every certificate could read and write all its keys; name the administrators, as in --admin=user:admin, or add --admin=anyone to serve every certificate as before";

/**
 * Stores the first permissions in an etcd that has none (ADR 65). The gateways' other records do not show that a store
 * is meant to be open: a trial without TLS leaves them too, and so does a store whose permissions were deleted.
 */
export class GatewayFirstRules {
  private readonly parts: EtcdParts;
  private readonly admins: FirstAdmins | undefined;
  private readonly onEvent: OnEvent;
  private hasWarned = false;

  /** @param admins  undefined if the gateway serves whatever permissions it finds */
  constructor(parts: EtcdParts, admins: FirstAdmins | undefined, onEvent: OnEvent) {
    this.parts = parts;
    this.admins = admins;
    this.onEvent = onEvent;
  }

  /** Whether etcd may lack a record of permissions. That is true again if the record is deleted. */
  get areDue(): boolean {
    return this.admins !== undefined && this.parts.rights.access.version === 0;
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
    if (this.areDue) return false;
    this.warnIfOpen();
    return true;
  }

  /** Warns once if `--admin` has had no effect, because the record holds no rule, such as only revoked certificates. */
  private warnIfOpen(): void {
    const { admins } = this;
    if (this.hasWarned || admins === undefined || admins === "default" || !this.parts.rights.access.isOpen)
      return;
    this.hasWarned = true;
    this.onEvent({ kind: "adminsIgnored", admins });
  }

  private async decide(call: EtcdCall): Promise<void> {
    const reader = new EtcdReader(this.parts, call);
    await reader.read();
    if (!this.areDue) return;
    if (this.admins !== "default") return this.close(call, this.admins!);
    if (reader.revision === UNUSED_REVISION) return this.close(call, DEFAULT_ADMINS);
    throw new KvServerError("USAGE", UNDECIDED);
  }

  private async close(call: EtcdCall, admins: readonly string[]): Promise<void> {
    if (await this.store(call, new Access(firstRules(admins).granted)))
      this.onEvent({ kind: "closed", admins });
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
