import { putWithType, TypeRefusal, type ValueType } from "../../kv/bulk/changes/typed-put.ts";
import { PinnedReader, StoreReader } from "../../kv/bulk/reading/store-reader.ts";
import type { KvPutOptions } from "../../kv/client/arguments/call-options.ts";
import { KvConditionsError } from "../../kv/client/errors.ts";
import type { KvClient } from "../../kv/client/kv-client.ts";
import type { KvPutOk } from "../../kv/gen/kv.ts";
import { CommandFailure, ExitCode } from "../exit-codes.ts";
import { quoteData } from "./data-text.ts";
import { conflictFailure } from "./write-condition.ts";

type Conditions = Pick<KvPutOptions, "ifRevision" | "ifExists" | "lease" | "keepLease">;

/**
 * Writes a value and its mark in one transaction, for the option `--type`.
 * @throws CommandFailure if the value cannot have that type, or if a condition fails
 */
export async function putTyped(
  kv: KvClient,
  key: Buffer,
  value: Buffer,
  type: ValueType,
  { ifRevision, ifExists, lease, keepLease }: Conditions,
): Promise<KvPutOk> {
  for (;;) {
    const reader = new PinnedReader(kv, await new StoreReader(kv).revisionWithoutKey());
    const [current] = await reader.lookUp([key]);
    const modRevision = current?.modRevision ?? 0;
    if ((ifRevision ?? modRevision) !== modRevision || ((ifExists || keepLease) && current === undefined))
      throw conflictFailure(quoteData(key, false), modRevision, ifRevision);
    try {
      const put = { key, value, type, modRevision, binding: { lease, keepLease } };
      const revision = await putWithType(reader, () => kv.txn(), put);
      return { revision, prevRevision: modRevision, keyVersion: (current?.keyVersion ?? 0) + 1 };
    } catch (error) {
      if (error instanceof TypeRefusal) throw failureOf(error);
      if (!(error instanceof KvConditionsError)) throw error;
    }
  }
}

function failureOf({ message, isDenial }: TypeRefusal): CommandFailure {
  const text = `nothing written: ${message}`;
  return isDenial
    ? new CommandFailure(ExitCode.REFUSED, text, "DENIED")
    : new CommandFailure(ExitCode.USAGE, text);
}
