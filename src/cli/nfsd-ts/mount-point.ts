import { contains } from "../../nfs/adapter/path-locks.ts";
import { resolveMountPoint } from "../../nfs/mount.ts";

export const USUAL_MOUNT_POINT = "/mnt";

/**
 * Chooses the mount point for the printed command. It must not hide the export, because the server would then wait for
 * its own responses.
 * @param exportPaths  the export's absolute path as it was given, and with its links resolved
 */
export async function suggestMountPoint(exportPaths: readonly [string, string]): Promise<string> {
  for (const candidate of [USUAL_MOUNT_POINT, "/media/nfs"]) {
    const target = await resolveMountPoint(candidate).catch(() => candidate);
    if (!exportPaths.some((path) => contains(candidate, path) || contains(target, path))) return candidate;
  }
  return "/srv/nfs";
}
