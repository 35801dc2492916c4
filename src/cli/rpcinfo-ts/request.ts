import { usageError } from "./failure.ts";
import type { PingOutput } from "./ping.ts";
import type { ProgramNames } from "./program-names.ts";

/** The port of rpcbind on any host, and the socket path of the local rpcbind. */
export interface RpcbindPlace {
  readonly port: number;
  readonly socketPath: string;
}

/** One run of `rpcinfo-ts`. */
export interface RpcinfoRequest {
  readonly args: readonly string[];
  /** The transport given with `-T`. */
  readonly netid: string | undefined;
  /** The universal address given with `-a`. */
  readonly address: string | undefined;
  /** The program's port, given with `-n`. */
  readonly port: number | undefined;
  readonly place: RpcbindPlace;
  readonly names: ProgramNames;
  readonly print: (text: string) => void;
  readonly output: PingOutput;
}

const NUMBER_MAX = 0xffff_ffff;

/** Returns the positional arguments, or throws a usage error if there are too few or too many. */
export function argumentsOf(
  { args }: RpcinfoRequest,
  least: number,
  most: number,
  what: string,
): readonly string[] {
  if (args.length >= least && args.length <= most) return args;
  throw usageError(
    args.length < least ? `missing arguments: expected ${what}` : `too many arguments: expected ${what}`,
  );
}

export function programOf({ names }: RpcinfoRequest, text: string): number {
  const number = numberOf(text) ?? names.numberOf(text);
  if (number === undefined) throw usageError(`"${text}" is neither a program number nor a name in /etc/rpc`);
  return number;
}

export function versionOf(text: string): number {
  const number = numberOf(text);
  if (number === undefined) throw usageError(`"${text}" is not a version number`);
  return number;
}

function numberOf(text: string): number | undefined {
  const number = /^(\d+|0x[0-9a-fA-F]+)$/.test(text) ? Number(text) : Number.NaN;
  return number <= NUMBER_MAX ? number : undefined;
}
