import type { X509Certificate } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describeSystemError } from "../../../base/system-error.ts";
import { CertificateError } from "../../../kv/platform/certs/errors.ts";
import { certificatesIn } from "../../../kv/platform/certs/pem.ts";
import { hasExpired } from "../../../kv/platform/certs/validity.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { replaceFile } from "../../replace-file.ts";
import { describeMissingNames, type LeafSubject, withPreviousNames } from "./kept-names.ts";

/** The certificates that renewals have replaced. They remain valid, so they are kept for `cert revoke`. */
export const REPLACED_FILE = "replaced.pem";
/** A client's certificate and key for a browser. Only a renewal with --p12 replaces this file. */
export const BROWSER_FILE = "client.p12";

export interface Renewal {
  /** The subject of the new certificate. */
  readonly subject: LeafSubject;
  /** The certificates that the new one overwrites. Empty if it is the first in its directory. */
  readonly previous: readonly X509Certificate[];
  /** Messages about the names that are kept or removed. */
  readonly notes: readonly string[];
}

/**
 * Decides which names the certificate in `file` gets. It changes no file.
 * @param given  the subject on the command line
 * @param replacesNames  whether the previous certificate's names are dropped
 * @throws CommandFailure if the previous names must be kept, but cannot be
 */
export function planRenewal(file: string, given: LeafSubject, replacesNames: boolean): Renewal {
  let previous: X509Certificate[];
  try {
    previous = existsSync(file) ? certificatesIn(readFileSync(file), file).filter(({ ca }) => !ca) : [];
  } catch (error) {
    const reason = error instanceof CertificateError ? error.message : describeSystemError(error);
    if (!replacesNames)
      throw new CommandFailure(
        ExitCode.NO,
        `the previous ${file} could not be read, so its groups, hosts and URI are unknown: ${reason}; give them all, and add --replace-names`,
      );
    const warning = `warning: the previous ${file} could not be read, so cert revoke will not cover it: ${reason}`;
    return { subject: given, previous: [], notes: [warning] };
  }
  const missing = describeMissingNames(given, previous);
  if (missing === undefined) return { subject: given, previous, notes: [] };
  if (replacesNames)
    return { subject: given, previous, notes: [`removed ${missing}, which the previous certificate had`] };
  const note = `kept ${missing} from the previous certificate; to remove a name, use --replace-names`;
  return { subject: withPreviousNames(given, previous), previous, notes: [note] };
}

/**
 * Saves the certificates that a renewal is about to overwrite, unless they have expired.
 * @returns warnings about the certificates that remain valid
 */
export async function recordReplaced(
  directory: string,
  previous: readonly X509Certificate[],
): Promise<string[]> {
  const valid = previous.filter((one) => !hasExpired(one));
  if (valid.length === 0) return [];
  const record = join(directory, REPLACED_FILE);
  const earlier = existsSync(record) ? certificatesIn(readFileSync(record), record) : [];
  const kept = [...earlier.filter((one) => !hasExpired(one)), ...valid];
  await replaceFile(record, (put) => put(Buffer.from(kept.join(""))), 0o644);
  const serials = valid.map(({ serialNumber }) => serialNumber).join(", ");
  return [
    `renewal does not revoke the previous certificate (serial number ${serials}); to revoke it, run kv_client cert revoke ${record}`,
  ];
}
