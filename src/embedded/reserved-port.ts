import { type ReservedPort, reserveLoopbackPort } from "../cli/reserved-port.ts";
import { EmbeddedServerError } from "./errors.ts";

export { LOOPBACK, type ReservedPort } from "../cli/reserved-port.ts";

/** @throws EmbeddedServerError `CANNOT_LISTEN` */
export function reservePort(): Promise<ReservedPort> {
  return reserveLoopbackPort().catch(({ message, cause }: Error) => {
    throw new EmbeddedServerError("CANNOT_LISTEN", message, { cause });
  });
}
