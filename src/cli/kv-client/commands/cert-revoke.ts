import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { describeSystemError } from "../../../base/system-error.ts";
import { serialName } from "../../../kv/certs/certificate.ts";
import { certificatesIn } from "../../../kv/certs/pem.ts";
import { KV_MAY_ADMINISTER, KV_MAY_READ, KV_MAY_WRITE } from "../../../kv/gen/kv.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { render } from "../output-format.ts";

export interface CertRevokeOptions {
  readonly serial?: true;
  readonly undo?: true;
}

const ALL = KV_MAY_READ | KV_MAY_WRITE | KV_MAY_ADMINISTER;
const NO_KEY = new Uint8Array(0);
const FILES = ["client.crt", "server.crt", "tls.crt"];

/** Has all servers refuse one certificate, or accept it again. */
export async function certRevoke(
  context: CommandContext,
  which: string,
  options: CertRevokeOptions,
): Promise<void> {
  const who = serialName(options.serial ? which : serialIn(which));
  if (!/^cert:[0-9A-F]{1,64}$/.test(who))
    throw new CommandFailure(
      ExitCode.USAGE,
      `"${which}" is no serial number: write it in hex, as openssl x509 -serial does`,
    );
  const denial = [{ who, denied: true, may: ALL, start: NO_KEY, end: NO_KEY }];
  const { access } = context.connect();
  if (options.undo && !(await access.list()).rights.some((right) => right.who === who))
    throw new CommandFailure(
      ExitCode.NO,
      "that certificate is not revoked; kv_client access list shows those that are",
    );
  await access.change(options.undo ? { revoked: denial } : { granted: denial });
  const serial = who.slice("cert:".length);
  const revoked = options.undo !== true;
  const text = await render(context.options.output === "json" ? "json" : "simple", {
    simple: () =>
      `OK the certificate with the serial number ${serial} is ${revoked ? "revoked" : "accepted again"}\n`,
    json: () => ({ serial, revoked }),
    table: () => ({ titles: [], rows: [] }),
  });
  await context.io.stdout.write(text);
}

/** @param path  a certificate's file, or the directory with it */
function serialIn(path: string): string {
  const stateOf = (name: string) => statSync(name, { throwIfNoEntry: false });
  const file = stateOf(path)?.isDirectory()
    ? (FILES.map((name) => join(path, name)).find(stateOf) ?? path)
    : path;
  let content: Buffer;
  try {
    content = readFileSync(file);
  } catch (error) {
    throw new CommandFailure(
      ExitCode.USAGE,
      `${file} cannot be read: ${describeSystemError(error)}; name the certificate's file or directory, or its number with --serial`,
    );
  }
  const own = certificatesIn(content, file).find(({ ca }) => !ca);
  if (own !== undefined) return own.serialNumber;
  throw new CommandFailure(
    ExitCode.USAGE,
    `${file} is an authority's: remove it from ca.crt on the servers instead`,
  );
}
