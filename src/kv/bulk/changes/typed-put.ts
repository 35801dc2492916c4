/** Writes one value together with its marks. */
import { isUtf8 } from "node:buffer";
import { quoteData } from "../../../base/quote-data.ts";
import type { Binding, KvTransaction } from "../../client/keys/transaction.ts";
import { type DocumentValue, kindOf } from "../../document/document.ts";
import { isMarksKey, MARKS_NAME } from "../../document/marks.ts";
import { KV_MAY_READ } from "../../gen/kv.ts";
import { MarkPlan } from "../marks/mark-plan.ts";
import { addMarkWrites, MarkWriter } from "../marks/mark-writer.ts";
import { levelOf, mayUseMarks } from "../marks/stored-marks.ts";
import type { PinnedReader } from "../reading/store-reader.ts";

export type ValueType = DocumentValue["kind"];

export interface TypedPut {
  readonly key: Buffer;
  readonly value: Buffer;
  /** A type, or the revision at which the key had the type and the path that it gets back. */
  readonly type: ValueType | number;
  /** The revision of the key's current value, or 0. */
  readonly modRevision: number;
  readonly binding: Binding;
}

/** The value cannot have the type, or the user may not read the types. */
export class TypeRefusal extends Error {
  override readonly name: string = "TypeRefusal";
  readonly isDenial: boolean;

  constructor(problem: string, isDenial: boolean = false) {
    super(problem);
    this.isDenial = isDenial;
  }
}

/**
 * Returns the revision of the write.
 * @throws TypeRefusal, or `KvConditionsError` if the key or its marks have changed since the reader's revision
 */
export async function putWithType(
  reader: PinnedReader,
  txn: () => KvTransaction,
  put: TypedPut,
): Promise<number> {
  const { key, type, modRevision, binding } = put;
  const value = type === "null" && put.value.toString() === "null" ? Buffer.alloc(0) : put.value;
  if (!isUtf8(key) || !isUtf8(value) || isMarksKey(key))
    throw new TypeRefusal("a type needs a key and a value that a document can hold");
  const plan =
    typeof type === "number"
      ? await planEarlierMarks(reader, key, type)
      : await planMark(reader, key, value, type);
  const writer = new MarkWriter(plan);
  return writer.commit(await writer.editsOf([{ key, value, modRevision }]), async (marks) => {
    const transaction = txn().if(key).hasRevision(modRevision);
    addMarkWrites(transaction, marks);
    return (await transaction.put(key, value, binding).commit()).revision;
  });
}

async function planEarlierMarks(reader: PinnedReader, key: Buffer, revision: number): Promise<MarkPlan> {
  const plan = new MarkPlan(reader, reader.pinned, { describes: () => true, restores: revision });
  plan.record(key, "written");
  await Array.fromAsync(plan.finish(true));
  return plan;
}

async function planMark(
  reader: PinnedReader,
  key: Buffer,
  value: Buffer,
  type: ValueType,
): Promise<MarkPlan> {
  const mark = type === "string" || type === "null" ? type : undefined;
  if (kindOf(value.toString(), mark) !== type)
    throw new TypeRefusal(`the value does not have the type ${type}`);
  const level = levelOf(key.toString());
  const name = key.toString().slice(level.length);
  if (!(await mayUseMarks(reader, level, KV_MAY_READ)))
    throw new TypeRefusal(
      `a type needs the key ${quoteData(Buffer.from(level + MARKS_NAME), false)}, which you cannot read`,
      true,
    );
  const plan = new MarkPlan(reader, reader.pinned, {
    describes: (directory) => directory === level,
    isImport: true,
    keepsVariables: true,
  });
  plan.record(key, "written");
  if (mark !== undefined) plan.want(level, name, mark);
  await Array.fromAsync(plan.finish(true));
  const isVariable = plan.stored.markOf(level, name) === "variable";
  if (isVariable && kindOf(value.toString(), mark) !== kindOf(value.toString()))
    throw new TypeRefusal("the key keeps its name from a .env file, so its text alone gives its type");
  return plan;
}
