import { ENTRY_FIXED_BYTES, type EntryRun, type LogIndex } from "../../../raft/index.ts";
import { XdrError, XdrReader } from "../../../xdr/index.ts";
import { AS_VIEWS } from "../../../xdr/reader.ts";
import { KV_USER_MAX } from "../../gen/kv.ts";
import { type ArgsOf, type KvCall, WRITES_BY_NUMBER, type WriteName } from "../../protocol/procedures.ts";
import { wordAt } from "../../record-format/record-codec.ts";

/**
 * What a COMMAND entry of the log holds: a write as its client sent it, and when the leader accepted it.
 *
 *     unsigned hyper log_time_ms;     since the cluster was formed
 *     unsigned int   proc;            KV_PUT, KV_DELETE, …
 *     the arguments of that procedure
 *
 * In a cluster that has rights, RIGHTS is added to the number, and an unsigned hyper follows: the version of
 * the rights that the caller was checked against.
 *
 * From feature level 12, STAMPED is added to the number, and two more fields precede the arguments:
 *
 *     unsigned hyper clock_ms;        the leader's wall clock, since 1970
 *     string         user<>;          of the client's certificate; empty if it had none
 *
 * The arguments are the bytes of the client's own call, so nothing is encoded again on the way to the log.
 */
export interface Command {
  readonly logTimeMs: number;
  /** The version of the permissions that the caller was checked against, or 0 if the cluster had none. */
  readonly rightsVersion: number;
  /** The leader's wall clock, or undefined below feature level 12. */
  readonly clockMs: number | undefined;
  /** The user of the client's certificate, or an empty string if the command names none. */
  readonly user: string;
  readonly name: WriteName;
  readonly args: ArgsOf<WriteName>;
}

const HEADER_BYTES = 12;
const RIGHTS = 0x8000_0000;
const RIGHTS_BYTES = 8;
const STAMPED = 0x4000_0000;
/** The size of clock_ms, and of the length of user. */
const STAMP_BYTES = 12;
const TWO_32 = 0x1_0000_0000;

/**
 * Encodes a write for the log. Its times are 0 until `stampCommand` sets them.
 * @param argBytes the XDR arguments, which have already been decoded and so are well-formed. They are copied.
 * @param rightsVersion see `Command`
 * @param user see `Command`
 */
export function encodeCommand(
  { proc }: KvCall,
  argBytes: Uint8Array,
  rightsVersion: number = 0,
  user: string = "",
): Buffer {
  const stampAt = rightsVersion === 0 ? HEADER_BYTES : HEADER_BYTES + RIGHTS_BYTES;
  const userBytes = user === "" ? 0 : Buffer.byteLength(user);
  const argsAt = stampAt + STAMP_BYTES + padded(userBytes);
  const bytes = Buffer.allocUnsafe(argsAt + argBytes.length);
  bytes.writeUInt32BE(proc + (rightsVersion === 0 ? 0 : RIGHTS) + STAMPED, 8);
  stampCommand(bytes, 0);
  if (rightsVersion !== 0) writeHyper(bytes, HEADER_BYTES, rightsVersion);
  bytes.writeUInt32BE(userBytes, stampAt + 8);
  if (user !== "") {
    // Clear the last word first, because the name may leave padding in it.
    bytes.writeUInt32BE(0, argsAt - 4);
    bytes.write(user, stampAt + STAMP_BYTES);
  }
  bytes.set(argBytes, argsAt);
  return bytes;
}

/** Sets the times at which the leader accepts the result of `encodeCommand`. */
export function stampCommand(command: Buffer, logTimeMs: number, clockMs: number = 0): void {
  writeHyper(command, 0, logTimeMs);
  writeHyper(command, endOfRights(command), clockMs);
}

/** The client's arguments within a command of any feature level, as a view. */
export function commandArgs(command: Uint8Array): Uint8Array {
  const stampAt = endOfRights(command);
  if (!isStamped(command)) return command.subarray(stampAt);
  return command.subarray(stampAt + STAMP_BYTES + padded(wordAt(command, stampAt + 8)));
}

function isStamped(command: Uint8Array): boolean {
  return (command[8]! & (STAMPED >>> 24)) !== 0;
}

function endOfRights(command: Uint8Array): number {
  return command[8]! < 0x80 ? HEADER_BYTES : HEADER_BYTES + RIGHTS_BYTES;
}

function padded(bytes: number): number {
  return (bytes + 3) & ~3;
}

function writeHyper(command: Buffer, at: number, value: number): void {
  command.writeUInt32BE(Math.floor(value / TWO_32), at);
  command.writeUInt32BE(value >>> 0, at + 4);
}

/** Decodes the commands of one log, one at a time. Byte arrays in a result share memory with the log entries. */
export class CommandDecoder {
  private readonly reader = new XdrReader(new Uint8Array(0), AS_VIEWS);

  /** @throws XdrError if the entry is not a valid command, which never happens for a committed entry */
  decode(entries: EntryRun, index: LogIndex): Command {
    const { reader } = this;
    const start = entries.startOf(index) + ENTRY_FIXED_BYTES;
    reader.reset(entries.bytes, start, start + entries.sizeAt(index));
    const logTimeMs = reader.uhyperNumber("command.log_time_ms");
    const number = reader.uint32("command.proc");
    const proc = number & ~(RIGHTS | STAMPED);
    const rightsVersion = number & RIGHTS ? reader.uhyperNumber("command.rights_version") : 0;
    const clockMs = number & STAMPED ? reader.uhyperNumber("command.clock_ms") : undefined;
    const user = number & STAMPED ? reader.string(KV_USER_MAX, "command.user") : "";
    const write = WRITES_BY_NUMBER.get(proc);
    if (write === undefined)
      throw new XdrError("XDR_BAD_UNION", `no write has the procedure number ${proc}`, "command.proc");
    const args = write.args.decode(reader);
    reader.finish("command");
    return { logTimeMs, rightsVersion, clockMs, user, name: write.name, args };
  }
}
