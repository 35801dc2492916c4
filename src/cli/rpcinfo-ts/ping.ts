import {
  type Procedure,
  RpcAcceptedError,
  type RpcCaller,
  RpcTransportError,
  type VersionRange,
} from "../../oncrpc/index.ts";
import { voidCodec } from "../../xdr/index.ts";

/** Versions that no program has. In answer, a program names the versions that it has. */
const VERSION_MIN = 0;
const VERSION_MAX = 0xffff_ffff;
/** A program that says it has more versions than that is not asked about each. */
const VERSIONS_LIMIT = 256;

/** What a ping has to say. */
export interface PingOutput {
  /** For standard output. */
  line(text: string): void;
  /** For standard error. */
  problem(text: string): void;
}

/**
 * Calls procedure 0 of a program, which does nothing (RFC 5531 §12.1).
 *
 * @param vers  undefined: all versions that there are
 * @returns whether all went well
 */
export async function ping(
  caller: RpcCaller,
  prog: number,
  vers: number | undefined,
  output: PingOutput,
): Promise<boolean> {
  if (vers !== undefined) return pingVersion(caller, prog, vers, output);
  const range = await versionsBeside(caller, prog, VERSION_MIN, output);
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

/** The versions that a program names when it is asked for one that it has not got. */
async function versionsBeside(
  caller: RpcCaller,
  prog: number,
  missing: number,
  output: PingOutput,
): Promise<VersionRange | undefined> {
  try {
    // Nobody asked for this version: it is not named.
    await caller.call({ ...nullProcedure(prog, missing), name: `program ${prog}` }, undefined);
  } catch (error) {
    if (error instanceof RpcAcceptedError && error.mismatchInfo !== undefined) return error.mismatchInfo;
    notAvailable(prog, missing, error, output);
    return undefined;
  }
  // The program has this version.
  return missing === VERSION_MIN
    ? versionsBeside(caller, prog, VERSION_MAX, output)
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
  // Where no connection came about, it is not known whether there is such a program.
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
