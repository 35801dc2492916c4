/**
 * The fixed addresses of `localhost` (RFC 6761 §6.3). Resolving the name through the system would cost a tenth of a
 * one-shot `kv_client get`.
 */
export const LOCALHOST: readonly [string, string] = ["127.0.0.1", "::1"];
