import { KvStatus } from "../gen/kv.ts";
import { Access, RIGHTS_CHANGED } from "../model/access.ts";
import { type EtcdAnswers, okWith } from "./answer.ts";
import { isAt } from "./compares.ts";
import { Refused } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { ACCESS_KEY } from "./keys.ts";
import { TXN } from "./protocol.ts";
import { type EtcdParts, EtcdReader } from "./reader.ts";

/**
 * For a change that etcd cannot make conditional: makes sure that the rights against which its caller was checked are
 * still the current ones.
 * @throws Refused (the promise)
 */
export async function confirmRights(parts: EtcdParts, call: EtcdCall): Promise<void> {
  const { version } = parts.rights.access;
  await new EtcdReader(parts, call).read();
  requireRights(parts, version);
}

/** @throws Refused when the gateway has heard of other rights than those of `version` */
export function requireRights({ rights }: EtcdParts, version: number): void {
  if (rights.access.version !== version) throw new Refused(KvStatus.KV_UNAVAILABLE, RIGHTS_CHANGED);
}

export function etcdAccessAnswers(parts: EtcdParts): EtcdAnswers<"access" | "whoami" | "changeAccess"> {
  const { etcd, rights } = parts;
  return {
    async access({ consistency }, call) {
      await new EtcdReader(parts, call, 0, consistency).read();
      return okWith({ rightsVersion: rights.access.version, rights: rights.access.all });
    },
    async whoami({ consistency }, call) {
      await new EtcdReader(parts, call, 0, consistency).read();
      return okWith(rights.access.of(new Set()));
    },
    async changeAccess(args, call) {
      const { version, all } = rights.access;
      await confirmRights(parts, call);
      const next = new Access(all);
      const result = next.change(args);
      if (result.status !== KvStatus.KV_OK) return result;
      const look = { range: { key: ACCESS_KEY } };
      const { succeeded, responses } = await etcd.ask(call, "conditional", TXN, {
        compare: [isAt(ACCESS_KEY, version)],
        success: [{ put: { key: ACCESS_KEY, value: next.save() } }, look],
        failure: [look],
      });
      rights.answered(responses.slice(-1), call.revision);
      if (!succeeded) throw new Refused(KvStatus.KV_UNAVAILABLE, RIGHTS_CHANGED);
      return { status: KvStatus.KV_OK, rightsVersion: call.revision };
    },
  };
}
