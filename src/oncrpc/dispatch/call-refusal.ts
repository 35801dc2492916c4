import { brandErrors } from "../../base/brand-errors.ts";
import type { FailedAcceptStat, VersionRange } from "../errors.ts";
import type { AcceptStat, AuthStat } from "../gen/rpc.ts";

/**
 * The status of a refused call: an authentication error (MSG_DENIED), or an unsuccessful `accept_stat`
 * (MSG_ACCEPTED).
 */
export type RefusedWith =
  | { readonly authStat: AuthStat }
  | { readonly acceptStat: typeof AcceptStat.PROG_MISMATCH; readonly mismatchInfo: VersionRange }
  | { readonly acceptStat: Exclude<FailedAcceptStat, typeof AcceptStat.PROG_MISMATCH> };

/**
 * Thrown by a handler to refuse a call with a specific status (RFC 5531 §9), for example to deny access or
 * relay another server's answer. Any other exception becomes SYSTEM_ERR.
 */
export class CallRefusal extends Error {
  override readonly name: string = "CallRefusal";
  readonly refusedWith: RefusedWith;

  constructor(message: string, refusedWith: RefusedWith) {
    super(message);
    this.refusedWith = refusedWith;
  }
}

brandErrors({ CallRefusal });
