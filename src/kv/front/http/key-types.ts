/** The type that a single key has in its document. */

import { isUtf8 } from "node:buffer";
import { hash } from "node:crypto";
import { jsonData } from "../../../base/json-data.ts";
import { Findings } from "../../bulk/base/findings.ts";
import { putWithType, TypeRefusal, type ValueType } from "../../bulk/changes/typed-put.ts";
import { MapConflicts } from "../../bulk/checks/map-conflicts.ts";
import { marksAbove, typeOfValue } from "../../bulk/marks/key-types.ts";
import type { StoredMarks } from "../../bulk/marks/stored-marks.ts";
import { StoreReader } from "../../bulk/reading/store-reader.ts";
import type { Binding } from "../../client/keys/transaction.ts";
import { isMarksKey } from "../../document/marks.ts";
import { writePlanned } from "./planned-write.ts";
import { Preconditions } from "./preconditions.ts";
import { invalid, Problem } from "./problem.ts";
import type { Query } from "./query.ts";
import { type Reply, writtenReply } from "./reply.ts";
import type { ApiRequest, Route } from "./route.ts";
import { readVersion } from "./times.ts";

export const TYPE_ROUTES: readonly Route[] = [
  { method: "GET", path: "types/{key}", parameters: ["key", "revision"], lane: "listings", answer: describe },
];

const TYPES: readonly ValueType[] = ["string", "number", "boolean", "null", "json"];
const ANY_VALUE = Buffer.from("value");

async function describe(request: ApiRequest): Promise<Reply> {
  const { kv, name: key } = request;
  const { pair, revision } = await readVersion(request, (reading) => kv.readView(key, reading));
  const reader = new StoreReader(kv);
  const marks = await marksAbove(reader, key, revision);
  const neighbour = pair === undefined ? await neighbourOf(reader, marks, key) : undefined;
  return {
    dataBytes: pair?.value.length ?? 0,
    buildJson: () => ({
      type: pair && typeOfValue(marks, key, Buffer.from(pair.value)),
      hasMarks: marks.parts.size > 0,
      holdsMarks: isMarksKey(key),
      conflict: neighbour && jsonData("key", neighbour),
    }),
  };
}

/** Returns a key because of which a name would be both a value and a map, if this key were created. */
async function neighbourOf(
  reader: StoreReader,
  marks: StoredMarks,
  key: Buffer,
): Promise<Buffer | undefined> {
  if (!isUtf8(key)) return undefined;
  const conflicts = new MapConflicts(reader, Buffer.alloc(0));
  const findings = new Findings();
  conflicts.addCreated(key, ANY_VALUE);
  await conflicts.report(
    { resultIn: (directory) => marks.marksOf(directory), deletes: () => false },
    findings,
  );
  const subject = findings.all[0]?.subjects[0];
  return subject === undefined ? undefined : Buffer.from(subject);
}

/** Reads the parameters `type` and `typeAt` of a put. */
export function typeOfPut(query: Query): ValueType | number | undefined {
  const text = query.text("type");
  const revision = query.integer("typeAt", 1);
  if (text === undefined) return revision;
  if (revision !== undefined) throw invalid("give only one of type and typeAt");
  const type = TYPES.find((one) => one === text);
  if (type === undefined) throw invalid(`type must be one of ${TYPES.join(", ")}; got "${text}"`);
  return type;
}

export function putTyped(request: ApiRequest, type: ValueType | number, binding: Binding): Promise<Reply> {
  const { name: key, body: value } = request;
  const preconditions = new Preconditions(request.headers);
  const description = JSON.stringify([
    key.toString("hex"),
    hash("sha256", value),
    type,
    binding,
    preconditions,
  ]);
  return writePlanned(request, description, async (reader, txn) => {
    const [current] = await reader.lookUp([key]);
    const modRevision = current?.modRevision ?? 0;
    preconditions.require(current === undefined ? "none" : modRevision, current !== undefined);
    if (binding.keepLease && current === undefined) throw NOTHING_TO_KEEP;
    try {
      return writtenReply(
        await putWithType(reader, txn, { key, value, type, modRevision, binding }),
        current === undefined,
      );
    } catch (error) {
      throw error instanceof TypeRefusal
        ? new Problem(error.isDenial ? "DENIED" : "INVALID", error.message)
        : error;
    }
  });
}

export const NOTHING_TO_KEEP: Problem = new Problem(
  "CONFLICT",
  "the key does not exist, so keepTtl has no expiry to keep; nothing was changed",
);
