/** Verifies that a recorded data set has the features for which it is kept. */
import { join } from "node:path";
import * as assert from "uvu/assert";
import { STORE_SPLIT_FORMAT, storeStateItemCodec } from "../../../../src/kv/gen/store.ts";
import { PAGES_WITH_GRANTORS } from "../../../../src/kv/native/state/lease-pages.ts";
import { itemCodec } from "../../../../src/kv/native/state/section.ts";
import { openEnvironment } from "../../../../src/kv/native/store/lmdb/lmdb-environment.ts";
import { loadLmdb } from "../../../../src/kv/native/store/lmdb/lmdb-library.ts";
import { hasPieces } from "../../../../src/kv/native/store/lmdb/split-records.ts";
import { unseal } from "../../../../src/kv/record-format/record-codec.ts";
import { decodeXdr } from "../../../../src/xdr/index.ts";
import type { Release } from "../release.ts";

/** What the last checkpoint of a server contains. */
export interface StoredFeatures {
  readonly level: number;
  readonly hasSecret: boolean;
  readonly hasStamps: boolean;
  readonly hasGrantors: boolean;
  /** Whether the file has format 5, and pieces of records. */
  readonly isSplit: boolean;
}

const META_KEY = Buffer.from([1]);
/** The format is the first field of the meta item, and follows its checksum. */
const FORMAT_AT = 4;

/** Reads the files from the archive, so that it checks what the tests will get. */
export async function requireStored(
  release: Release,
  dataSet: string,
  expected: StoredFeatures,
): Promise<void> {
  const [seat] = await release.data(dataSet);
  const file = openEnvironment(await loadLmdb(), join(seat!.dataDir, "store.mdb"));
  const stateItems = Array.from(file.stateItems.getRange(), ({ value }) =>
    unseal(storeStateItemCodec, value),
  );
  const states = new Map(stateItems.map(({ id, state }) => [Buffer.from(id).toString("latin1"), state]));
  const format = file.meta.getBinary(META_KEY)!.readUInt32BE(FORMAT_AT);
  const found: StoredFeatures = {
    level: decodeXdr(itemCodec, states.get("level")!).number,
    hasSecret: states.has("secret"),
    hasStamps: [...states.keys()].some((id) => id.startsWith("stamps from ")),
    hasGrantors: [...states.keys()].some((id) => id.startsWith(PAGES_WITH_GRANTORS.idPrefix)),
    isSplit: format === STORE_SPLIT_FORMAT && hasPieces(file),
  };
  await file.root.close();
  assert.equal(found, expected, `the features of ${dataSet}`);
}
