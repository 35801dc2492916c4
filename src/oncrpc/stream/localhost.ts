/**
 * `localhost` is these and nothing else (RFC 6761 §6.3). Resolving it through the system would cost a tenth
 * of a one-shot `kv_client get`.
 */
export const LOCALHOST: readonly [string, string] = ["127.0.0.1", "::1"];
