import { isUtf8 } from "node:buffer";
import { MarkPlan } from "../../kv/bulk/marks/mark-plan.ts";
import { addMarkWrites, MarkWriter } from "../../kv/bulk/marks/mark-writer.ts";
import { levelOf, mayUseMarks } from "../../kv/bulk/marks/stored-marks.ts";
import { StoreReader } from "../../kv/bulk/reading/store-reader.ts";
import type { KvPutOptions } from "../../kv/client/arguments/call-options.ts";
import { KvConditionsError } from "../../kv/client/errors.ts";
import type { KvClient } from "../../kv/client/kv-client.ts";
import { type DocumentValue, kindOf } from "../../kv/document/document.ts";
import { isMarksKey, MARKS_NAME } from "../../kv/document/marks.ts";
import { KV_MAY_READ, type KvPutOk } from "../../kv/gen/kv.ts";
import { CommandFailure, ExitCode } from "../exit-codes.ts";
import { quoteData } from "./data-text.ts";
import { conflictFailure } from "./write-condition.ts";

type ValueType = DocumentValue["kind"];
type Conditions = Pick<KvPutOptions, "ifRevision" | "ifExists" | "lease" | "keepLease">;

/**
 * Writes a value and its mark in one transaction, for the option `--type`.
 * @throws CommandFailure if the value cannot have that type, or if a condition fails
 */
export async function putTyped(
  kv: KvClient,
  key: Buffer,
  given: Buffer,
  type: ValueType,
  { ifRevision, ifExists, lease, keepLease }: Conditions,
): Promise<KvPutOk> {
  const value = type === "null" && given.toString() === "null" ? Buffer.alloc(0) : given;
  const mark = type === "string" || type === "null" ? type : undefined;
  if (!isUtf8(key) || !isUtf8(value) || isMarksKey(key))
    throw usage("--type needs a key and a value that a document can hold");
  if (kindOf(value.toString(), mark) !== type) throw usage(`the value does not have the type ${type}`);
  for (;;) {
    const reader = new StoreReader(kv);
    const revision = await reader.revisionWithoutKey();
    const current = await kv.entry(key);
    const modRevision = current?.modRevision ?? 0;
    if ((ifRevision ?? modRevision) !== modRevision || ((ifExists || keepLease) && current === undefined))
      throw conflictFailure(quoteData(key, false), modRevision, ifRevision);
    const writer = new MarkWriter(await planMark(reader, revision, key, value, mark));
    try {
      const edits = await writer.editsOf([{ key, value, modRevision }]);
      const written = await writer.commit(edits, async (marks) => {
        const txn = kv.txn().if(key).hasRevision(modRevision);
        addMarkWrites(txn, marks);
        return (await txn.put(key, value, { lease, keepLease }).commit()).revision;
      });
      return { revision: written, prevRevision: modRevision, keyVersion: (current?.keyVersion ?? 0) + 1 };
    } catch (error) {
      if (!(error instanceof KvConditionsError)) throw error;
    }
  }
}

async function planMark(
  reader: StoreReader,
  revision: number,
  key: Buffer,
  value: Buffer,
  mark: string | undefined,
): Promise<MarkPlan> {
  const level = levelOf(key.toString());
  const name = key.toString().slice(level.length);
  if (!(await mayUseMarks(reader, level, KV_MAY_READ)))
    throw new CommandFailure(
      ExitCode.REFUSED,
      `nothing written: --type needs the key ${quoteData(Buffer.from(level + MARKS_NAME), false)}, which you cannot read`,
      "DENIED",
    );
  const plan = new MarkPlan(reader, revision, {
    describes: (directory) => directory === level,
    isImport: true,
    keepsVariables: true,
  });
  plan.record(key, "written");
  if (mark !== undefined) plan.want(level, name, mark);
  await Array.fromAsync(plan.finish(true));
  const isVariable = plan.stored.markOf(level, name) === "variable";
  if (isVariable && kindOf(value.toString(), mark) !== kindOf(value.toString()))
    throw usage("the key keeps its name from a .env file, so its text alone gives its type");
  return plan;
}

function usage(problem: string): CommandFailure {
  return new CommandFailure(ExitCode.USAGE, `nothing written: ${problem}`);
}
