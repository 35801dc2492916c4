import type { KvServerError, KvServerErrorCode } from "../../kv/platform/server-error.ts";
import { sayLine } from "../operator-output.ts";

/** Exit codes of `kv_server`; `docs/reference/kv_server.md` lists them for operators. */
export const SERVER_EXIT_CODES: Readonly<Record<KvServerErrorCode, number>> = {
  INTERNAL: 1,
  USAGE: 2,
  CANNOT_LISTEN: 3,
  DISAGREEMENT: 4,
  IN_USE: 5,
  DAMAGED: 6,
  DISK_FAILED: 7,
  NOT_REGISTERED: 8,
  REMOVED: 9,
};

/** Prints an error and exits immediately with its code. It is for failures before the server has started. */
export function exitWith(error: KvServerError): never {
  sayLine(`kv_server: ${error.message}`);
  process.exit(SERVER_EXIT_CODES[error.code]);
}
