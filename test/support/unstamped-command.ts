import { commandArgs } from "../../src/kv/native/state/command.ts";

const STAMPED = 0x40;
const RIGHTS = 0x80;

/** Converts the result of `encodeCommand` to the format that logs have below feature level 12. */
export function withoutStamp(command: Buffer): Buffer {
  const header = Buffer.from(command.subarray(0, command[8]! & RIGHTS ? 20 : 12));
  header[8]! &= ~STAMPED;
  return Buffer.concat([header, commandArgs(command)]);
}
