import { fileURLToPath } from "node:url";

/**
 * Returns the path of a file that is installed with the package, such as `page/index.html`.
 *
 * This module must stay three folders below the package's root, because the bundle of `kv_server` that contains it is there.
 */
export function packageFile(path: string): string {
  return fileURLToPath(new URL(`../../../${path}`, import.meta.url));
}
