import { shortageOf } from "../../../base/shortage.ts";
import { errnoOf, firstError } from "../../../base/system-error.ts";
import { RpcBindingError, RpcTransportError } from "../../../oncrpc/errors.ts";
import { LostCommitError } from "../../../raft/index.ts";
import { CertificateError, EarlyCertificateError } from "../../platform/certs/errors.ts";
import { KvServerError, listenAdvice } from "../../platform/server-error.ts";
import { LogDamagedError } from "../log/errors.ts";
import { StoreDamagedError, StoreTooLargeError } from "../store/format/errors.ts";

const DISK_ADVICE: Readonly<Record<string, string>> = {
  EACCES: "permission denied; give this process's user read and write access",
  EDQUOT: "the disk quota is exceeded; free some space",
  EEXIST: "the path exists, but has an unexpected file type",
  EISDIR: "expected a file, but found a directory",
  EIO: "the disk reports an error; replace this server, or restore a backup if it is the only one",
  ENOENT: "not found; check whether the data directory was moved or removed while the server was running",
  ENOSPC: "the disk is full; free some space",
  EPERM: "permission denied; give this process's user read and write access",
  EROFS:
    "the file system is read-only; if systemd runs the server, allow the directory with ReadWritePaths= (see docs/operations/deployment.md)",
};

/**
 * Converts any error from a server's components to a KvServerError, with advice for the operator.
 * @param dataDir the data directory, for use in messages
 */
export function toServerError(failure: unknown, dataDir: string): KvServerError {
  const error = firstError(failure);
  if (error instanceof KvServerError) return error;
  // After a power cut, the clock can be wrong until the network is up. A service manager must keep trying.
  if (error instanceof EarlyCertificateError) return new KvServerError("CANNOT_LISTEN", error.message, error);
  if (error instanceof CertificateError) return new KvServerError("USAGE", error.message, error);
  if (error instanceof LogDamagedError || error instanceof StoreDamagedError) {
    return new KvServerError("DAMAGED", error.message, error);
  }
  if (error instanceof StoreTooLargeError) {
    return new KvServerError("USAGE", `${error.message}; restart the server with a higher limit`, error);
  }
  if (error instanceof RpcTransportError && error.code === "LISTEN_FAILED") {
    const advice = listenAdvice(error.cause, "--host", "--port");
    return new KvServerError("CANNOT_LISTEN", `${error.message}; ${advice}`, error);
  }
  if (error instanceof RpcBindingError) return new KvServerError("NOT_REGISTERED", error.message, error);
  if (error instanceof LostCommitError)
    return new KvServerError("DAMAGED", lostCommit(error, dataDir), error);
  const errno = errnoOf(error);
  if (errno !== undefined && Object.hasOwn(DISK_ADVICE, errno)) {
    return new KvServerError(
      "DISK_FAILED",
      `${filePathOf(error) ?? dataDir}: ${DISK_ADVICE[errno]} (${errno})`,
      error,
    );
  }
  const isAboutFile = errno !== undefined && filePathOf(error) !== undefined;
  if (error instanceof Error && (isAboutFile || shortageOf(error) !== undefined)) {
    return new KvServerError("DISK_FAILED", `${dataDir}: ${error.message}`, error);
  }
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return new KvServerError("INTERNAL", text, error);
}

/** Builds the message for committed writes that the other servers have lost. This directory may have the only copy. */
function lostCommit({ message }: LostCommitError, dataDir: string): string {
  const what = "the others have lost writes that were acknowledged, and this server has them";
  return `${message}: ${what}; copy ${dataDir} before anything else, and see "The others have lost" in docs/operations/troubleshooting.md`;
}

/** Returns the file path in a system error, or undefined if it has none, as for a network error. */
function filePathOf(error: unknown): string | undefined {
  const path: unknown = error instanceof Error ? (error as { path?: unknown }).path : undefined;
  return typeof path === "string" ? path : undefined;
}
