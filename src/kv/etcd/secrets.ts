import type { SecretOutcome, SecretSource } from "../front/secret-source.ts";
import { KV_SECRET_SIZE } from "../gen/kv.ts";
import { isAt } from "./compares.ts";
import { Refused, unless } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { SECRET_KEY } from "./keys.ts";
import { type EtcdPair, pairsIn } from "./pair.ts";
import { TXN } from "./protocol.ts";
import { EtcdReader } from "./reader.ts";
import type { WriterParts } from "./writer.ts";

/** A gateway's access to the secret in etcd. It reads the secret for each request, because a restore of etcd can replace it. */
export class GatewaySecrets implements SecretSource {
  private readonly parts: WriterParts;

  constructor(parts: WriterParts) {
    this.parts = parts;
  }

  async secretFor(): Promise<SecretOutcome> {
    try {
      return await this.find(this.parts.etcd.newCall());
    } catch (error) {
      if (error instanceof Refused) return { kind: "unavailable", message: error.message };
      throw error;
    }
  }

  private async find(call: EtcdCall): Promise<SecretOutcome> {
    const [response] = await new EtcdReader(this.parts, call).read([{ key: SECRET_KEY }]);
    // Continue without a secret if etcd is too full to store one. No write can be applied then, but the request may
    // still revoke a lease.
    const secret = pairsIn(response)[0] ?? (await this.createSecret(call).catch(unless("NO_SPACE")));
    if (secret === undefined) return { kind: "none" };
    return { kind: "found", secret: secret.value, isPublicSessionUsed: false };
  }

  /** Creates the secret unless it exists, and returns the pair that etcd then holds. */
  private async createSecret(call: EtcdCall): Promise<EtcdPair> {
    const put = { put: { key: SECRET_KEY, value: this.parts.random.bytes(KV_SECRET_SIZE) } };
    const read = { range: { key: SECRET_KEY } };
    const request = { compare: [isAt(SECRET_KEY, 0)], success: [put, read], failure: [read] };
    const { responses } = await this.parts.etcd.ask(call, "repeatable", TXN, request);
    return pairsIn(responses.at(-1))[0]!;
  }
}
