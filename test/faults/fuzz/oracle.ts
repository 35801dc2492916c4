/**
 * What RFC 5531 §9 wants answered to a message, computed without the code under test: of the bytes alone, whatever
 * mutations made them.
 */
import { AUTH_SYS_PARMS, PROCEDURES, PROG, VERSIONS } from "./gauntlet-model.ts";
import { words } from "./items.ts";
import { AUTH_BODY_MAX } from "./random-call.ts";
import { isNotANumber, type NotANumber, readWhole } from "./validity.ts";

const REPLY = 1;
const ACCEPTED = 0;
const DENIED = 1;
const AUTH_ERROR = 1;
const AUTH_TLS = 7;

/** The kinds of answer there are; "none": the message is not a call. */
export type AnswerKind =
  | "SUCCESS"
  | "PROG_UNAVAIL"
  | "PROG_MISMATCH"
  | "PROC_UNAVAIL"
  | "GARBAGE_ARGS"
  | "SYSTEM_ERR"
  | "RPC_MISMATCH"
  | "AUTH_BADCRED"
  | "AUTH_REJECTEDCRED"
  | "AUTH_BADVERF";

const ACCEPT_STATS = {
  PROG_UNAVAIL: 1,
  PROG_MISMATCH: 2,
  PROC_UNAVAIL: 3,
  GARBAGE_ARGS: 4,
  SYSTEM_ERR: 5,
} as const;
const AUTH_STATS = { AUTH_BADCRED: 1, AUTH_REJECTEDCRED: 2, AUTH_BADVERF: 3 } as const;

/** The reply that a message has to get. */
export class Answer {
  readonly kind: AnswerKind;
  readonly bytes: Buffer;
  /** It comes when the server gets to it, not with the replies of its turn. */
  readonly isLater: boolean;
  private readonly notNumbers: readonly NotANumber[];

  constructor(
    kind: AnswerKind,
    bytes: Buffer,
    isLater: boolean = false,
    notNumbers: readonly NotANumber[] = [],
  ) {
    this.kind = kind;
    this.bytes = bytes;
    this.isLater = isLater;
    this.notNumbers = notNumbers;
  }

  get xid(): number {
    return this.bytes.readUInt32BE();
  }

  /** Whether `reply` is it, where any number that is none is as good as another. */
  isMetBy(reply: Buffer): boolean {
    if (reply.equals(this.bytes)) return true;
    if (reply.length !== this.bytes.length || this.notNumbers.length === 0) return false;
    const same = Buffer.from(reply);
    for (const place of this.notNumbers) {
      if (!isNotANumber(reply, place)) return false;
      this.bytes.copy(same, place.at, place.at, place.at + place.size);
    }
    return same.equals(this.bytes);
  }
}

/** What the way that a message was sent has to do with its answer. */
export interface AnswerRules {
  /** There is TLS already: to ask for it once more is an error of its own (RFC 9289 §4.1). */
  readonly isTls?: boolean;
  /** The server reads any nonzero bool as true, as Python and Go always do. */
  readonly allowAnyBool?: boolean;
}

/** The answer to `message`; undefined: it is not a call, and there is none. */
export function answerTo(
  message: Buffer,
  { isTls = false, allowAnyBool = false }: AnswerRules = {},
): Answer | undefined {
  if (message.length < 12 || message.readUInt32BE(4) !== 0) return undefined;
  const xid = message.readUInt32BE(0);
  if (message.readUInt32BE(8) !== 2) return new Answer("RPC_MISMATCH", words(xid, REPLY, DENIED, 0, 2, 2));
  if (message.length < 24) return undefined;
  const cred = readAuth(message, 24);
  if (cred === undefined) return denied(xid, "AUTH_BADCRED");
  const verf = readAuth(message, cred.end);
  if (verf === undefined) return denied(xid, "AUTH_BADVERF");
  if (cred.flavor === AUTH_TLS && isTls) return denied(xid, "AUTH_BADCRED");
  if (cred.flavor === 1 && readWhole(AUTH_SYS_PARMS, cred.body) === undefined)
    return denied(xid, "AUTH_BADCRED");
  if (cred.flavor !== 0 && cred.flavor !== 1) return denied(xid, "AUTH_REJECTEDCRED");
  return answerToProcedure(allowAnyBool ? Buffer.from(message) : message, verf.end, allowAnyBool);
}

/** The same answer where a reply may have no more than so many bytes. */
export function withinBytes(answer: Answer | undefined, bytesMax: number): Answer | undefined {
  if (answer === undefined || answer.bytes.length <= bytesMax) return answer;
  return accepted(answer.xid, "SYSTEM_ERR");
}

function answerToProcedure(message: Buffer, argsStart: number, correctsBools: boolean): Answer {
  const [xid, prog, vers, proc] = [0, 12, 16, 20].map((at) => message.readUInt32BE(at)) as [
    number,
    number,
    number,
    number,
  ];
  if (prog !== PROG) return accepted(xid, "PROG_UNAVAIL");
  if (!VERSIONS.includes(vers))
    return accepted(xid, "PROG_MISMATCH", [Math.min(...VERSIONS), Math.max(...VERSIONS)]);
  const procedure = PROCEDURES.find((one) => one.vers === vers && one.proc === proc);
  if (procedure === undefined) return accepted(xid, "PROC_UNAVAIL");
  const notNumbers = readWhole(procedure.args, message, argsStart, correctsBools);
  if (notNumbers === undefined) return accepted(xid, "GARBAGE_ARGS");
  if (procedure.name === "GAUNTLET_FAIL") {
    const isLater = message.readInt32BE(argsStart) !== 0;
    return new Answer("SYSTEM_ERR", acceptedHeader(xid, ACCEPT_STATS.SYSTEM_ERR), isLater);
  }
  const header = acceptedHeader(xid, 0);
  const places = notNumbers.map(({ at, size }) => ({ at: at - argsStart + header.length, size }));
  return new Answer("SUCCESS", Buffer.concat([header, message.subarray(argsStart)]), false, places);
}

/** The `opaque_auth` at `start`; undefined: there is none. */
function readAuth(message: Buffer, start: number): { flavor: number; body: Buffer; end: number } | undefined {
  const bodyStart = start + 8;
  if (bodyStart > message.length) return undefined;
  const length = message.readUInt32BE(start + 4);
  const end = bodyStart + length + (-length & 3);
  if (length > AUTH_BODY_MAX || end > message.length) return undefined;
  if (message.subarray(bodyStart + length, end).some((byte) => byte !== 0)) return undefined;
  const body = message.subarray(bodyStart, bodyStart + length);
  return { flavor: message.readUInt32BE(start), body, end };
}

function denied(xid: number, kind: keyof typeof AUTH_STATS): Answer {
  return new Answer(kind, words(xid, REPLY, DENIED, AUTH_ERROR, AUTH_STATS[kind]));
}

function accepted(xid: number, kind: keyof typeof ACCEPT_STATS, info: readonly number[] = []): Answer {
  return new Answer(kind, Buffer.concat([acceptedHeader(xid, ACCEPT_STATS[kind]), words(...info)]));
}

function acceptedHeader(xid: number, stat: number): Buffer {
  return words(xid, REPLY, ACCEPTED, 0, 0, stat);
}

/** What a reply says, for people to read. */
export function describeReply(reply: Buffer): string {
  const at = (position: number): number => (position + 4 <= reply.length ? reply.readUInt32BE(position) : -1);
  const named = (stats: Readonly<Record<string, number>>, value: number): string =>
    Object.keys(stats).find((name) => stats[name] === value) ?? String(value);
  const xid = `xid ${at(0).toString(16)}`;
  if (at(4) !== REPLY) return `${xid}, mtype ${at(4)}, ${reply.length} bytes`;
  if (at(8) === DENIED)
    return `${xid}, ${at(12) === AUTH_ERROR ? named(AUTH_STATS, at(16)) : `RPC_MISMATCH ${at(16)} to ${at(20)}`}`;
  const stat = at(16 + Math.max(at(16), 0) + 4);
  return `${xid}, ${stat === 0 ? "SUCCESS" : named(ACCEPT_STATS, stat)}, ${reply.length} bytes`;
}
