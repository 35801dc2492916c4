import { stat } from "node:fs/promises";
import { join } from "node:path";
import type { KvSnapshot } from "../../../kv/client/admin/kv-snapshot.ts";
import type { KvClient } from "../../../kv/client/kv-client.ts";
import { SHORTAGE_ALARMS } from "../../../kv/protocol/health.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { replaceFile } from "../../replace-file.ts";
import { download, downloadLatest, readHeader } from "../backup/backup-file.ts";
import { keepBackup } from "../backup/keep-backup.ts";
import type { CommandContext } from "../command-context.ts";
import { summaryText } from "../output/snapshot-summary.ts";

export interface SnapshotSaveOptions {
  readonly serializable?: boolean;
  /** Leaves out replaced values and deleted keys. */
  readonly withoutHistory?: boolean;
}

const NEEDS_FILE =
  "--without-history needs a file and cannot write to standard output, because it filters the snapshot after downloading it";

export async function snapshotSave(
  context: CommandContext,
  file: string,
  options: SnapshotSaveOptions,
): Promise<void> {
  const { io, options: global } = context;
  if (file !== "-") await requireReplaceable(file);
  else if (options.withoutHistory) throw new CommandFailure(ExitCode.USAGE, NEEDS_FILE);
  const kv = context.connect();
  const snapshot = await kv.snapshot({ serializable: options.serializable });
  if (options.serializable) await noteLeftOut(context, kv, snapshot);
  if (file === "-") {
    io.stdout.requireReader();
    const summary = await download(snapshot, (bytes) => io.stdout.write(bytes), io.stderr);
    await io.stderr.write(await summaryText(global.output, "saved", "standard output", summary));
    return;
  }
  const summary = await replaceFile(file, async (write) => {
    const written = await (options.withoutHistory
      ? downloadLatest(snapshot, write, io.stderr, file)
      : download(snapshot, write, io.stderr));
    // Set the old backup aside only after the download, so that a failed download leaves it in place.
    const note = await keepBackup(file, snapshot.about);
    if (note !== undefined) await context.note(note);
    return written;
  });
  await io.stdout.write(await summaryText(global.output, "saved", file, summary));
}

/**
 * Warns if a `--serializable` snapshot may lack acknowledged writes. A server with a full disk serves its last
 * checkpoint. Without a majority, a server cannot know whether the last entries of its log were acknowledged.
 */
async function noteLeftOut(context: CommandContext, kv: KvClient, { revision }: KvSnapshot): Promise<void> {
  const up = (await kv.status()).filter((report) => report.up);
  const full = up.find(({ header, status }) => status.alarms & SHORTAGE_ALARMS && header.revision > revision);
  if (full !== undefined)
    await context.note(
      `the snapshot ends at revision ${revision}, but server ${full.header.server} has revision ${full.header.revision} and a full disk; for a current backup, free some space or use another server`,
    );
  if (up.some(({ status }) => status.leader !== 0)) return;
  for (const { header, status } of up) {
    const entries = status.lastIndex - status.appliedIndex;
    if (entries > 0)
      await context.note(
        `a snapshot leaves out the last ${entries === 1 ? "entry" : `${entries} entries`} of the log of server ${header.server}, which may have been acknowledged; kv_server --salvage on that server's data directory saves the whole log`,
      );
  }
}

/** Throws if the path is a directory, a device, a pipe or a file of another kind, which a backup must not replace. */
async function requireReplaceable(path: string): Promise<void> {
  const found = await stat(path).catch(() => undefined);
  if (found === undefined) return;
  if (found.isFile()) {
    // A file that cannot be read may be a damaged backup, which `keepBackup` sets aside.
    const isOfOtherKind = found.size > 0 && (await readHeader(path).catch(() => "unreadable")) === undefined;
    if (!isOfOtherKind) return;
    const problem = `${path} is not a backup, so it is not replaced; choose another file, or remove it first`;
    throw new CommandFailure(ExitCode.USAGE, problem);
  }
  const problem = found.isDirectory()
    ? `${path} is a directory: name the file, as in "snapshot save ${join(path, "backup.sundial")}"`
    : `${path} is not a regular file: to write to it, use "snapshot save - > ${path}"`;
  throw new CommandFailure(ExitCode.USAGE, problem);
}
