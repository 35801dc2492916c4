import { KvServerError } from "../../../platform/server-error.ts";

export type LmdbLibrary = typeof import("lmdb");

/**
 * Loads LMDB's native code on demand, so that only the store fails if there is no build for this machine. In that case
 * it rejects with KvServerError `INTERNAL` and an explanation.
 */
export async function loadLmdb(
  load: () => Promise<LmdbLibrary> = () => import("lmdb"),
): Promise<LmdbLibrary> {
  try {
    return await load();
  } catch (error) {
    const [problem] = (error as Error).message.split("\n");
    throw new KvServerError(
      "INTERNAL",
      `cannot load LMDB. If optional dependencies were omitted, run npm install --include=optional. The prebuilt library requires glibc 2.34 or later (Debian 12, Ubuntu 22.04, RHEL 9) or musl. On other systems, install python3, make and g++, then reinstall this package with npm's install scripts enabled (${problem})`,
      error,
    );
  }
}
