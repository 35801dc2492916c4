import { ENTRY_FIXED_BYTES, type EntryRun, type LogIndex } from "../../../raft/index.ts";
import { XdrError, XdrReader } from "../../../xdr/index.ts";
import { type ArgsOf, type KvCall, WRITES_BY_NUMBER, type WriteName } from "../../protocol/procedures.ts";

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
 * The arguments are the bytes of the client's own call, so nothing is encoded again on the way to the log.
 */
export interface Command {
  readonly logTimeMs: number;
  /** The version of the permissions that the caller was checked against, or 0 if the cluster had none. */
  readonly rightsVersion: number;
  readonly name: WriteName;
  readonly args: ArgsOf<WriteName>;
}

const HEADER_BYTES = 12;
const RIGHTS = 0x8000_0000;
const RIGHTS_BYTES = 8;
const TWO_32 = 0x1_0000_0000;

/**
 * Encodes a write for the log. Its log time is 0 until `stampCommand` sets it.
 * @param argBytes the XDR arguments, which have already been decoded and so are well-formed. They are copied.
 * @param rightsVersion see `Command`
 */
export function encodeCommand({ proc }: KvCall, argBytes: Uint8Array, rightsVersion: number = 0): Buffer {
  const headerBytes = rightsVersion === 0 ? HEADER_BYTES : HEADER_BYTES + RIGHTS_BYTES;
  const bytes = Buffer.allocUnsafe(headerBytes + argBytes.length);
  stampCommand(bytes, 0);
  bytes.writeUInt32BE(rightsVersion === 0 ? proc : proc + RIGHTS, 8);
  if (rightsVersion !== 0) bytes.writeBigUInt64BE(BigInt(rightsVersion), HEADER_BYTES);
  bytes.set(argBytes, headerBytes);
  return bytes;
}

/** Sets the log time of an encoded command, which is the time at which the leader accepts it. */
export function stampCommand(command: Buffer, logTimeMs: number): void {
  command.writeUInt32BE(Math.floor(logTimeMs / TWO_32), 0);
  command.writeUInt32BE(logTimeMs >>> 0, 4);
}

/** The client's arguments within a command, as a view. */
export function commandArgs(command: Uint8Array): Uint8Array {
  return command.subarray(command[8]! < 0x80 ? HEADER_BYTES : HEADER_BYTES + RIGHTS_BYTES);
}

/** Decodes the commands of one log, one at a time. Byte arrays in a result share memory with the log entries. */
export class CommandDecoder {
  private readonly reader = new XdrReader(new Uint8Array(0));

  /** @throws XdrError if the entry is not a valid command, which never happens for a committed entry */
  decode(entries: EntryRun, index: LogIndex): Command {
    const { reader } = this;
    const start = entries.startOf(index) + ENTRY_FIXED_BYTES;
    reader.reset(entries.bytes, start, start + entries.sizeAt(index));
    const logTimeMs = reader.uhyperNumber("command.log_time_ms");
    const number = reader.uint32("command.proc");
    const proc = number & ~RIGHTS;
    const rightsVersion = proc === number ? 0 : reader.uhyperNumber("command.rights_version");
    const write = WRITES_BY_NUMBER.get(proc);
    if (write === undefined)
      throw new XdrError("XDR_BAD_UNION", `no write has the procedure number ${proc}`, "command.proc");
    const args = write.args.decode(reader);
    reader.finish("command");
    return { logTimeMs, rightsVersion, name: write.name, args };
  }
}
