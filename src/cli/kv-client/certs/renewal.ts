import type { X509Certificate } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describeSystemError } from "../../../base/system-error.ts";
import { holderOf, hostsOf, urisOf } from "../../../kv/platform/certs/certificate.ts";
import { CertificateError } from "../../../kv/platform/certs/errors.ts";
import { certificatesIn } from "../../../kv/platform/certs/pem.ts";
import { hasExpired } from "../../../kv/platform/certs/validity.ts";
import { replaceFile } from "../../replace-file.ts";

/** The certificates that renewals have replaced. They remain valid, so they are kept for `cert revoke`. */
export const REPLACED_FILE = "replaced.pem";
/** A client's certificate and key for a browser. Only a renewal with --p12 replaces this file. */
export const BROWSER_FILE = "client.p12";

/**
 * Saves the certificate that a renewal is about to overwrite, if there is one.
 * @param name  the certificate's file in the directory
 * @returns warnings about the effects of the renewal
 */
export async function prepareRenewal(
  directory: string,
  name: string,
  next: X509Certificate,
): Promise<string[]> {
  const file = join(directory, name);
  if (!existsSync(file)) return [];
  let previous: X509Certificate[];
  try {
    previous = certificatesIn(readFileSync(file), file).filter(({ ca }) => !ca);
  } catch (error) {
    const reason = error instanceof CertificateError ? error.message : describeSystemError(error);
    return [`the previous ${file} could not be read, so cert revoke will not cover it: ${reason}`];
  }
  const warnings = previous
    .flatMap(namesIn)
    .filter((one) => !namesIn(next).includes(one))
    .map(
      (one) =>
        `the new certificate lacks ${one}, which the previous one had; repeat the command with it to keep it`,
    );
  const valid = previous.filter((one) => !hasExpired(one));
  if (valid.length === 0) return warnings;
  const record = join(directory, REPLACED_FILE);
  const earlier = existsSync(record) ? certificatesIn(readFileSync(record), record) : [];
  const kept = [...earlier.filter((one) => !hasExpired(one)), ...valid];
  await replaceFile(record, (put) => put(Buffer.from(kept.join(""))), 0o644);
  const serials = valid.map(({ serialNumber }) => serialNumber).join(", ");
  return [
    ...warnings,
    `renewal does not revoke the previous certificate (serial number ${serials}); to revoke it, run kv_client cert revoke ${record}`,
  ];
}

function namesIn(certificate: X509Certificate): string[] {
  const groups = holderOf(certificate)?.groups ?? [];
  return [
    ...groups.map((group) => `--group=${group}`),
    ...urisOf(certificate).map((uri) => `--uri=${uri}`),
    ...hostsOf(certificate).map((host) => `the host ${host}`),
  ];
}
