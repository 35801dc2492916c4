import {
  type Procedure,
  RpcAcceptedError,
  type RpcCaller,
  RpcTransportError,
  type VersionRange,
} from "../../oncrpc/index.ts";
import { voidCodec } from "../../xdr/index.ts";

/** Version numbers that a program is unlikely to support. Its PROG_MISMATCH reply reveals the supported range. */
const VERSION_MIN = 0;
const VERSION_MAX = 0xffff_ffff;
/** The most versions to ping one by one. If a program reports more, the user must choose a version. */
const VERSIONS_LIMIT = 256;

/** Receives the output of a ping. */
export interface PingOutput {
  /** Prints a line on standard output. */
  line(text: string): void;
  /** Prints a line on standard error. */
  problem(text: string): void;
}

/**
 * Calls procedure 0 of a program, which does nothing (RFC 5531 §12.1).
 *
 * @param vers  the version to ping, or undefined for all supported versions
 * @returns whether every ping succeeded
 */
export async function ping(
  caller: RpcCaller,
  prog: number,
  vers: number | undefined,
  output: PingOutput,
): Promise<boolean> {
  if (vers !== undefined) return pingVersion(caller, prog, vers, output);
  const range = await probeVersions(caller, prog, VERSION_MIN, output);
  if (range === undefined) return false;
  if (range.high - range.low >= VERSIONS_LIMIT) {
    output.problem(`program ${prog} reports versions ${range.low} to ${range.high}: specify a version`);
    return false;
  }
  let isGood = true;
  for (let version = range.low; version <= range.high; version++) {
    isGood = (await pingVersion(caller, prog, version, output)) && isGood;
  }
  return isGood;
}

/** Finds a program's version range by calling the version `missing`. Returns undefined after printing a failure. */
async function probeVersions(
  caller: RpcCaller,
  prog: number,
  missing: number,
  output: PingOutput,
): Promise<VersionRange | undefined> {
  try {
    // Call a version that should not exist, to learn the supported range. Leave that version out of error messages,
    // because the user did not choose it.
    await caller.call({ ...nullProcedure(prog, missing), name: `program ${prog}` }, undefined);
  } catch (error) {
    if (error instanceof RpcAcceptedError && error.mismatchInfo !== undefined) return error.mismatchInfo;
    notAvailable(prog, missing, error, output);
    return undefined;
  }
  // The call succeeded, so no version range was reported. Try the highest possible version next, and if that succeeds
  // too, assume that the program accepts every version.
  return missing === VERSION_MIN
    ? probeVersions(caller, prog, VERSION_MAX, output)
    : { low: VERSION_MIN, high: VERSION_MAX };
}

async function pingVersion(
  caller: RpcCaller,
  prog: number,
  vers: number,
  output: PingOutput,
): Promise<boolean> {
  try {
    await caller.call(nullProcedure(prog, vers), undefined);
  } catch (error) {
    notAvailable(prog, vers, error, output);
    return false;
  }
  output.line(`program ${prog} version ${vers} ready and waiting`);
  return true;
}

function notAvailable(prog: number, vers: number, error: unknown, output: PingOutput): void {
  output.problem(reasonOf(error));
  // Do not print "is not available" if the call was never sent, because the program's state is then unknown.
  if (error instanceof RpcTransportError && !error.sent) return;
  output.line(`program ${prog} version ${vers} is not available`);
}

function reasonOf(error: unknown): string {
  if (error instanceof RpcAcceptedError && error.mismatchInfo !== undefined) {
    const { low, high } = error.mismatchInfo;
    return `version mismatch: the program supports ${low === high ? `version ${low}` : `versions ${low} to ${high}`}`;
  }
  return error instanceof Error ? error.message : String(error);
}

function nullProcedure(prog: number, vers: number): Procedure<void, void> {
  return { name: `program ${prog} version ${vers}`, prog, vers, proc: 0, args: voidCodec, result: voidCodec };
}
