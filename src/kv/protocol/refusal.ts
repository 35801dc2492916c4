import { KV_TEXT_MAX, KvStatus } from "../gen/kv.ts";
import { HISTORY_COMPACTED } from "./frozen-texts.ts";

/** Returns the default one-line error message for a status. */
export function statusText(status: KvStatus): string {
  switch (status) {
    case KvStatus.KV_OK:
      return "done";
    case KvStatus.KV_NOT_FOUND:
      return "there is no such key";
    case KvStatus.KV_CONFLICT:
      return "the key has changed: the condition of the write does not hold";
    case KvStatus.KV_INVALID:
      return "invalid arguments";
    case KvStatus.KV_TOO_LARGE:
      return "the request exceeds this server's size limit";
    case KvStatus.KV_NO_SPACE:
      return "the disk is full; nothing was written, but reads still work; free some space on the servers' disks, or raise their process limits (ulimit -n, -f or -v)";
    case KvStatus.KV_BUSY:
      return "too many requests are in progress; retry later";
    case KvStatus.KV_UNAVAILABLE:
      return "no majority of the servers can be reached";
    case KvStatus.KV_UNCERTAIN:
      return "timed out: the write may or may not have been applied; retry with the same session and sequence";
    case KvStatus.KV_SESSION_EXPIRED:
      return "the session has expired; start a new session";
    case KvStatus.KV_SEQUENCE_OLD:
      return "the session has already used a higher sequence number";
    case KvStatus.KV_FUTURE_REVISION:
      return "the store has not reached that revision";
    case KvStatus.KV_UNSAFE:
      return "the change could leave the cluster without a quorum";
    case KvStatus.KV_COMPACTED:
      return `${HISTORY_COMPACTED}: that revision cannot be read any more`;
    case KvStatus.KV_GONE:
      return "there is no such lease; it may have expired or been revoked";
    case KvStatus.KV_OTHER_CLUSTER:
      return "this server belongs to another cluster";
    case KvStatus.KV_NO_STAMPS:
      return "this cluster does not record the time and author of changes; once all servers are upgraded, turn that on with kv_client settings time-and-author=on";
  }
}

/** Returns the message for a watch that starts at or before `oldest`, the oldest revision that can be read. */
export function compactedWatchText(oldest: number): string {
  const reason = "its own changes are gone, so a watch must start after it";
  return `${HISTORY_COMPACTED}: the oldest revision that can be read is ${oldest}; ${reason}; read the keys again, then watch from the next revision`;
}

/** Builds the result of a rejected call. A message that is too long for the wire is shortened in the middle. */
export function refusal<Status extends KvStatus>(
  status: Status,
  message: string = statusText(status),
): { readonly status: Status; readonly message: string } {
  return { status, message: fitting(message) };
}

const ELLIPSIS = " ... ";
/**
 * The bytes kept from each end of a long message. The margin allows for the ellipsis, and for a split character that
 * becomes a three-byte replacement character.
 */
const HALF_BYTES = KV_TEXT_MAX / 2 - 16;

/** Shortens text to at most KV_TEXT_MAX bytes by replacing its middle with an ellipsis. */
export function fitting(text: string): string {
  if (Buffer.byteLength(text) <= KV_TEXT_MAX) return text;
  const bytes = Buffer.from(text);
  return `${bytes.subarray(0, HALF_BYTES)}${ELLIPSIS}${bytes.subarray(-HALF_BYTES)}`;
}

/** The byte offset of the status in an encoded response, just after the `kv_header`. */
const STATUS_AT = 28;

/** Reads the status of an encoded reply without decoding the rest. */
export function statusOfReply(reply: Uint8Array): KvStatus {
  return new DataView(reply.buffer, reply.byteOffset).getUint32(STATUS_AT) as KvStatus;
}

/** Returns the status of a decoded or XDR-encoded response. KV_NULL and KV_STATUS have none, and count as KV_OK. */
export function statusOfAnswer(answer: unknown): KvStatus {
  if (answer instanceof Uint8Array) return statusOfReply(answer);
  return (answer as { result?: { status: KvStatus } } | undefined)?.result?.status ?? KvStatus.KV_OK;
}
