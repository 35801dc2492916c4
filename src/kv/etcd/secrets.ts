import { encodeXdr } from "../../xdr/index.ts";
import type { SecretOutcome, SecretSource } from "../front/secret-source.ts";
import type { PutRequest } from "../gen/etcd.ts";
import { gatewayWriteCodec } from "../gen/gateway.ts";
import { KV_SECRET_SIZE } from "../gen/kv.ts";
import { isAt } from "./compares.ts";
import { hasCode, Refused, unless } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { recordedGrantors } from "./grant-records.ts";
import { NO_KEY, SECRET_KEY, sessionKey } from "./keys.ts";
import { type EtcdPair, pairsIn } from "./pair.ts";
import { TXN } from "./protocol.ts";
import { EtcdReader } from "./reader.ts";
import type { WriterParts } from "./writer.ts";

/** A session record that makes every gateway reject the session's first write as outdated. */
const OCCUPIED = encodeXdr(gatewayWriteCodec, {
  sequence: 2,
  checksum: 0,
  branch: 0,
  number: 0,
  readRevision: 0,
  refusal: NO_KEY,
});

/**
 * A gateway's access to the secret in etcd. A request may be the retry of one from before the first grant, so a
 * gateway always occupies the public session. It reads the secret for each request, because a restore of etcd can replace it.
 */
export class GatewaySecrets implements SecretSource {
  private readonly parts: WriterParts;

  constructor(parts: WriterParts) {
    this.parts = parts;
  }

  async secretFor(publicSession: Uint8Array): Promise<SecretOutcome> {
    try {
      return await this.find(this.parts.etcd.newCall(), sessionKey(publicSession));
    } catch (error) {
      if (error instanceof Refused) return { kind: "unavailable", message: error.message };
      throw error;
    }
  }

  private async find(call: EtcdCall, recordKey: Buffer): Promise<SecretOutcome> {
    const responses = await new EtcdReader(this.parts, call).read([{ key: SECRET_KEY }, { key: recordKey }]);
    let [secret, record] = responses.map((response) => pairsIn(response)[0]);
    // Continue without a secret if etcd is too full to store one. No write can be applied then, but the request may
    // still revoke a lease or fetch an earlier result.
    secret ??= await this.createSecret(call).catch(unless("NO_SPACE"));
    if (secret === undefined) return { kind: "none" };
    record ??= await this.occupy(call, recordKey).catch(unless("NO_SPACE"));
    const isPublicSessionUsed = record !== undefined && (await this.mayBeAttempt(call, record));
    return { kind: "found", secret: secret.value, isPublicSessionUsed };
  }

  /**
   * Whether a session record may come from an earlier attempt of the HTTP request that derived its session id without
   * the secret. Gateways that record their session leases make no such attempts, so a record of theirs came from a
   * client that chose the id itself.
   */
  private async mayBeAttempt(call: EtcdCall, { value, lease }: EtcdPair): Promise<boolean> {
    if (Buffer.compare(value, OCCUPIED) === 0) return false;
    const [grantor] = await recordedGrantors(new EtcdReader(this.parts, call), [lease]);
    return grantor === undefined;
  }

  private createSecret(call: EtcdCall): Promise<EtcdPair> {
    return this.putIfAbsent(call, SECRET_KEY, { value: this.parts.random.bytes(KV_SECRET_SIZE) });
  }

  private async occupy(call: EtcdCall, recordKey: Buffer): Promise<EtcdPair> {
    const { leases } = this.parts;
    for (;;) {
      const lease = leases.forSession(recordKey, true);
      try {
        return await this.putIfAbsent(call, recordKey, { value: OCCUPIED, lease: await lease });
      } catch (error) {
        if (!hasCode(error, "NO_LEASE") || !(await leases.isLost(call, lease))) throw error;
      }
    }
  }

  /** Creates the key unless it exists, and returns the pair that etcd then holds. */
  private async putIfAbsent(call: EtcdCall, key: Buffer, put: PutRequest): Promise<EtcdPair> {
    const read = { range: { key } };
    const request = { compare: [isAt(key, 0)], success: [{ put: { ...put, key } }, read], failure: [read] };
    const { responses } = await this.parts.etcd.ask(call, "repeatable", TXN, request);
    return pairsIn(responses.at(-1))[0]!;
  }
}
