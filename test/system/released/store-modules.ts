import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { readKeyImage } from "../../../src/kv/native/store/index/key-image.ts";
import { LmdbRecordStore } from "../../../src/kv/native/store/lmdb/lmdb-record-store.ts";
import { MvccStore } from "../../../src/kv/native/store/mvcc-store.ts";
import type { Release } from "./release.ts";

export interface StoreModules {
  readonly readKeyImage: typeof readKeyImage;
  readonly LmdbRecordStore: typeof LmdbRecordStore;
  readonly MvccStore: typeof MvccStore;
}

export const CURRENT_STORE: StoreModules = { readKeyImage, LmdbRecordStore, MvccStore };

/** Loads a release's own store. A real server cannot be killed after a chosen commit, but these modules can stop there. */
export async function storeOf(release: Release): Promise<StoreModules> {
  const folder = join(await release.package(), "dist", "kv", "native", "store");
  const files = ["index/key-image.js", "lmdb/lmdb-record-store.js", "mvcc-store.js"];
  const modules = await Promise.all(files.map((file) => import(pathToFileURL(join(folder, file)).href)));
  return Object.assign({}, ...modules);
}
