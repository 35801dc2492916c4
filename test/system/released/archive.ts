/** Directories as one small file each: a tar archive in Brotli's format, which Node reads by itself. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createReadStream, createWriteStream, mkdirSync } from "node:fs";
import { pipeline } from "node:stream/promises";
import { constants, createBrotliCompress, createBrotliDecompress } from "node:zlib";

/** The same files make the same archive. */
const REPRODUCIBLE = ["--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--mtime=@0"];
/** Segments of a log are 16 MiB, and servers have the same entries in theirs: the window reaches that far back. */
const COMPRESSION = {
  // The two higher levels take minutes for little gain.
  [constants.BROTLI_PARAM_QUALITY]: 9,
  [constants.BROTLI_PARAM_LGWIN]: constants.BROTLI_MAX_WINDOW_BITS,
};

/** @param without  names that are left out, as patterns */
export async function pack(directory: string, file: string, without: readonly string[] = []): Promise<void> {
  const args = [...REPRODUCIBLE, ...without.map((name) => `--exclude=${name}`), "-cC", directory, "."];
  const tar = spawn("tar", args, { stdio: ["ignore", "pipe", "inherit"] });
  const ended = once(tar, "close");
  await pipeline(tar.stdout, createBrotliCompress({ params: COMPRESSION }), createWriteStream(file));
  requireDone(await ended);
}

/** @param directory  is made if need be */
export async function unpack(file: string, directory: string): Promise<void> {
  mkdirSync(directory, { recursive: true });
  const tar = spawn("tar", ["-xC", directory], { stdio: ["pipe", "inherit", "inherit"] });
  const ended = once(tar, "close");
  await pipeline(createReadStream(file), createBrotliDecompress(), tar.stdin).catch(requireReader);
  requireDone(await ended);
}

/** tar(1) may stop reading at the mark behind the last file, with some zeros still to come. */
function requireReader(error: NodeJS.ErrnoException): void {
  if (error.code !== "EPIPE" && error.code !== "ERR_STREAM_PREMATURE_CLOSE") throw error;
}

function requireDone([code]: unknown[]): void {
  if (code !== 0) throw new Error(`tar ended with ${code}`);
}
