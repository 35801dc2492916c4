import { RPCBPROG } from "../oncrpc/gen/rpcbind.ts";
import { AuthStat } from "../oncrpc/index.ts";
import type { Caller } from "./caller.ts";
import { Proc } from "./procedures.ts";

/** The procedures allowed over UDP from other machines. Their replies are too small for amplification attacks. */
const ALLOWED_OVER_UDP: readonly number[] = [Proc.NULL, Proc.GETADDR, Proc.GETTIME, Proc.GETVERSADDR];
const CHANGES: readonly number[] = [Proc.SET, Proc.UNSET];
/** The procedures that forward calls. Access depends on their arguments, see {@link mayForward}. */
const FORWARDING_PROCEDURES: readonly number[] = [Proc.CALLIT, Proc.INDIRECT];

/**
 * Decides whether a caller may use an rpcbind procedure.
 *
 * | | this machine | others, over TCP | others, over UDP |
 * |---|---|---|---|
 * | SET, UNSET | yes | no | no |
 * | CALLIT, BCAST, INDIRECT | yes | with `-r` | with `-r` |
 * | GETPORT, GETADDR, GETVERSADDR, GETTIME, NULL | yes | yes | yes |
 * | DUMP, GETADDRLIST, GETSTAT, UADDR2TADDR, TADDR2UADDR | yes | yes | no |
 *
 * The last row prevents amplification attacks, for which rpcbind has often been used. The source address of a datagram
 * can be forged, and a much larger reply would go to that address.
 */
export function authorize(proc: number, caller: Caller): AuthStat {
  if (caller.isLocal || FORWARDING_PROCEDURES.includes(proc)) return AuthStat.AUTH_OK;
  if (CHANGES.includes(proc)) return AuthStat.AUTH_TOOWEAK;
  if (caller.isConnected || ALLOWED_OVER_UDP.includes(proc)) return AuthStat.AUTH_OK;
  return AuthStat.AUTH_TOOWEAK;
}

/**
 * Programs that authorize calls by source address, and would mistake a forwarded call for a local call. The standard
 * rpcbind also restricts forwarding to them.
 */
const ADDRESS_TRUSTING_PROGRAMS: readonly number[] = [
  RPCBPROG,
  100_003, // nfs
  100_004, // ypserv
  100_005, // mountd
  100_007, // ypbind
  100_009, // yppasswdd
  100_011, // rquotad
];

/** Whether rpcbind may forward this caller's call to `prog`. Procedure 0 is harmless in every program. */
export function mayForward(
  caller: Caller,
  { prog, proc }: { readonly prog: number; readonly proc: number },
  remoteCalls: boolean,
): boolean {
  if (!caller.isLocal && !remoteCalls) return false;
  return proc === 0 || !ADDRESS_TRUSTING_PROGRAMS.includes(prog);
}

/** The header sizes of a call and of a successful reply, with AUTH_NONE credential and verifier (RFC 5531 §9). */
const CALL_HEADER_BYTES = 40;
const REPLY_HEADER_BYTES = 24;

/** Whether a reply is safe to send. If the caller's address could be forged, it must be no larger than the call. */
export function mayBeAnswered(caller: Caller, argBytes: number, resultBytes: number): boolean {
  if (caller.isLocal || caller.isConnected) return true;
  return REPLY_HEADER_BYTES + resultBytes <= CALL_HEADER_BYTES + argBytes;
}
