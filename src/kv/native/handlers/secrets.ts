import type { SecretOutcome, SecretSource } from "../../front/secret-source.ts";
import { KV_SECRET_SIZE, KV_SESSION_MIN_MS, KvStatus } from "../../gen/kv.ts";
import type { Random } from "../../platform/ports.ts";
import { callHandler, type KvHandlers } from "../../protocol/handlers.ts";
import { statusText } from "../../protocol/refusal.ts";
import type { ReadBarriers } from "../node/read-barriers.ts";
import type { StateMachine } from "../state/state-machine.ts";

export interface MemberSecretsParts {
  readonly kv: Pick<KvHandlers, "createSecret" | "txn">;
  readonly machine: Pick<StateMachine, "secret" | "logTimeMs">;
  readonly reads: Pick<ReadBarriers, "pass">;
  readonly random: Pick<Random, "bytes">;
}

/**
 * For this long after the cluster's secret is created, an HTTP request may be a retry whose first attempt derived its
 * session id without the secret.
 */
const TRANSITION_MS = 2 * KV_SESSION_MIN_MS;

const UNAVAILABLE: SecretOutcome = { kind: "unavailable", message: statusText(KvStatus.KV_UNAVAILABLE) };

/** A member's access to the secret in the replicated state. */
export class MemberSecrets implements SecretSource {
  private readonly parts: MemberSecretsParts;

  constructor(parts: MemberSecretsParts) {
    this.parts = parts;
  }

  async secretFor(publicSession: Uint8Array): Promise<SecretOutcome> {
    const { kv, machine, reads, random } = this.parts;
    if (machine.secret.value !== undefined) return this.storedSecretFor(publicSession);
    const { result } = await callHandler(kv, "createSecret", { secret: random.bytes(KV_SECRET_SIZE) });
    // After KV_NO_SPACE the request continues without a secret, as a full cluster must still serve requests that free space.
    const isDecided = result.status === KvStatus.KV_OK || result.status === KvStatus.KV_NO_SPACE;
    // Catch up even after a refusal, because the cluster may have a secret that this server has not applied yet.
    return isDecided && (await reads.pass()) ? this.storedSecretFor(publicSession) : UNAVAILABLE;
  }

  private async storedSecretFor(publicSession: Uint8Array): Promise<SecretOutcome> {
    const { kv, machine } = this.parts;
    if (machine.secret.value === undefined) return { kind: "none" };
    const { bytes: secret, createdMs } = machine.secret.value;
    if (machine.logTimeMs - createdMs > TRANSITION_MS)
      return { kind: "found", secret, isPublicSessionUsed: false };
    // Write an empty transaction in the session whose id was derived without the secret, so that no other attempt can
    // use it. A read would miss an attempt that is still on its way to the log.
    const { result } = await callHandler(kv, "txn", {
      session: publicSession,
      sequence: 1,
      branches: [{ checks: [], ops: [] }],
    });
    switch (result.status) {
      case KvStatus.KV_OK:
      case KvStatus.KV_SEQUENCE_OLD:
        return { kind: "found", secret, isPublicSessionUsed: false };
      case KvStatus.KV_UNAVAILABLE:
      case KvStatus.KV_UNCERTAIN:
        return UNAVAILABLE;
      default:
        return { kind: "found", secret, isPublicSessionUsed: true };
    }
  }
}
