import { type KvRight, KvStatus } from "../gen/kv.ts";
import { Access, anonymousIdentity, RIGHTS_CHANGED } from "../protocol/model/access.ts";
import { type EtcdAnswers, okWith } from "./answer.ts";
import { isAt } from "./compares.ts";
import { Refused } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { ACCESS_KEY } from "./keys.ts";
import { TXN } from "./protocol.ts";
import { type EtcdParts, EtcdReader } from "./reader.ts";
import { storedForm } from "./stored-rights.ts";

/**
 * Confirms that the permissions have not changed since the caller was authorized. Use it before a request that etcd
 * cannot make conditional. Rejects with `Refused` if they have changed.
 */
export async function confirmRights(parts: EtcdParts, call: EtcdCall): Promise<void> {
  const checked = parts.rights.access.all;
  await new EtcdReader(parts, call).read();
  requireRights(parts, checked);
}

/**
 * Throws `Refused` if the gateway has replaced its copy of the permissions since the caller was authorized.
 * @param checked the value of `Access.all` at that time; unlike a version, it cannot recur after a restore
 */
export function requireRights({ rights }: EtcdParts, checked: readonly KvRight[]): void {
  if (rights.access.all !== checked) throw new Refused(KvStatus.KV_UNAVAILABLE, RIGHTS_CHANGED);
}

export function etcdAccessAnswers(
  parts: EtcdParts,
): EtcdAnswers<"access" | "whoami" | "identity" | "changeAccess"> {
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
    async identity({ consistency }, call) {
      await new EtcdReader(parts, call, 0, consistency).read();
      return okWith(anonymousIdentity(rights.access));
    },
    async changeAccess(args, call) {
      const { version, all } = rights.access;
      await confirmRights(parts, call);
      const next = new Access(all);
      const result = next.change(args);
      if (result.status !== KvStatus.KV_OK) return result;
      const look = { range: { key: ACCESS_KEY } };
      const request = {
        compare: [isAt(ACCESS_KEY, version)],
        success: [{ put: { key: ACCESS_KEY, value: storedForm(next) } }, look],
        failure: [look],
      };
      const { epoch } = rights;
      const { succeeded, responses } = await etcd.ask(call, "conditional", TXN, request, () =>
        requireRights(parts, all),
      );
      rights.answered(responses.slice(-1), call.revision, epoch);
      if (!succeeded) throw new Refused(KvStatus.KV_UNAVAILABLE, RIGHTS_CHANGED);
      return { status: KvStatus.KV_OK, rightsVersion: call.revision };
    },
  };
}
