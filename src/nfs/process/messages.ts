/** The messages between a program and the process that serves its directory. */
import { errnoOf } from "../../base/system-error.ts";
import { type HostPort, RpcTransportError } from "../../oncrpc/index.ts";
import type { VolumeMount } from "../adapter/export-volume.ts";
import type { LocalDirectory } from "../adapter/local-exports.ts";
import type { UserMappingOptions } from "../users.ts";

export interface StartMessage extends HostPort {
  readonly type: "start";
  readonly directory: LocalDirectory;
  /** The mount in the last "volume" message of an earlier process. */
  readonly mount: VolumeMount | undefined;
  readonly users: UserMappingOptions;
  /** Whether the program has an `admit` function, and so answers "admit" messages. */
  readonly hasAdmit: boolean;
}

export type ProgramMessage =
  | StartMessage
  /** The answer to the oldest unanswered "admit" message. */
  | { readonly type: "decision"; readonly isAdmitted: boolean }
  | { readonly type: "close" };

export type ServerMessage =
  | { readonly type: "listening"; readonly address: HostPort }
  /** The directory is on the volume of this mount. */
  | { readonly type: "volume"; readonly mount: VolumeMount }
  /** The server could not start. */
  | { readonly type: "failed"; readonly error: SentError }
  /** An error for the program's `onError` function. */
  | { readonly type: "error"; readonly error: SentError }
  | { readonly type: "admit"; readonly client: HostPort };

export interface SentError {
  readonly message: string;
  readonly code: string | undefined;
  readonly cause: SentError | undefined;
}

export function sentErrorOf(error: unknown): SentError {
  if (!Error.isError(error)) return { message: String(error), code: undefined, cause: undefined };
  const cause = error.cause === undefined ? undefined : sentErrorOf(error.cause);
  return { message: error.message, code: errnoOf(error), cause };
}

export function errorOf({ message, code, cause: sentCause }: SentError): Error {
  const cause = sentCause && errorOf(sentCause);
  if (code === "LISTEN_FAILED") return new RpcTransportError(code, message, false, cause);
  return Object.assign(new Error(message, cause && { cause }), code !== undefined && { code });
}
