import {
  KV_MAY_ADMINISTER,
  KV_MAY_READ,
  KV_MAY_WRITE,
  KV_TEXT_MAX,
  KV_WHO_MAX,
} from "../../../../src/kv/gen/kv.ts";
import type { KvName } from "../../../../src/kv/protocol/procedures.ts";
import type { Type } from "../../../../src/rpcgen/resolve/model.ts";
import { CallDrawer, type Fields } from "./call-drawer.ts";

const CHANGES: readonly KvName[] = [
  "changeMembers",
  "changeMembers",
  "changeSettings",
  "changeAccess",
  "changeAccess",
];
/** These calls use what the changes have stored. */
const OTHERS: readonly KvName[] = [
  "members",
  "settings",
  "access",
  "whoami",
  "identity",
  "status",
  "metrics",
  "compact",
  "moveLeader",
  "put",
];

/** Every valid host is a loopback address, because the servers connect to the members that are added. */
const VALID_HOSTS = ["127.0.0.1", "127.0.0.2", "[127.0.0.1]", "[::1]", "[::1%lo]", "localhost"];
const INVALID_HOSTS = [
  "",
  "[[127.0.0.1]",
  "[127.0.0.1",
  "[]",
  "[:]",
  "::1",
  "127.0.0.1\0",
  "\udcff",
  "é".repeat(200),
  '"'.repeat(255),
  "a".repeat(KV_TEXT_MAX - 8),
];
const PORTS = [":1", ":2", ":00003", ":65535", ":0", ":65536", ""];
const SERIALS = ["0", "1", "ABCDEF", "F".repeat(KV_WHO_MAX - "cert:".length), "", "01", "abc", "-1"];
const LIMITS = [0, 1, 2, 1_000, 2 ** 20, 2 ** 32, Number.MAX_SAFE_INTEGER];
const NONE = Buffer.alloc(0);

/**
 * Draws extreme calls that change members, settings, permissions and revocations. These calls run against real
 * servers, because the simulated network neither parses addresses nor checks certificates.
 */
export class AdminCallDrawer extends CallDrawer {
  /** The members that calls may update, promote and remove. */
  spareMembers: readonly number[] = [];

  override name(): KvName {
    return this.dice.pick(this.dice.oneIn(3) ? OTHERS : CHANGES);
  }

  protected override value(type: Type, field: string): unknown {
    const { dice, spareMembers } = this;
    if (field === "address") return dice.pick(dice.oneIn(2) ? VALID_HOSTS : INVALID_HOSTS) + dice.pick(PORTS);
    if (field === "limit") return dice.pick(LIMITS);
    const isMemberId = ["server", "remove", "promote"].includes(field);
    if (isMemberId && spareMembers.length > 0 && !dice.oneIn(4)) return dice.pick(spareMembers);
    return super.value(type, field);
  }

  protected override legal(type: string, drawn: Fields): Fields {
    if (type === "kv_setting") return drawn;
    if (type !== "kv_right" || this.dice.oneIn(2)) return super.legal(type, drawn);
    const may = KV_MAY_READ | KV_MAY_WRITE | KV_MAY_ADMINISTER;
    return { who: `cert:${this.dice.pick(SERIALS)}`, denied: true, may, start: NONE, end: NONE };
  }
}
