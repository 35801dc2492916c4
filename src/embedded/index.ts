/**
 * Runs Sundial servers from a Node.js program. See docs/guides/embedding.md. Start reading at `startServer` in
 * `server.ts`.
 *
 * ```ts
 * import { startCluster } from "sundial-kv/server";
 *
 * const cluster = await startCluster({ size: 3 });
 * await cluster.client().put("a", "b");
 * await cluster.close();
 * ```
 */

import "../base/require-node.ts";

export type { EmbeddedClientOptions } from "./clients.ts";
export { type EmbeddedCluster, startCluster } from "./cluster.ts";
export { EmbeddedServerError, type EmbeddedServerErrorCode } from "./errors.ts";
export type { ClusterOptions, ClusterUser, CommonOptions, ServerLogEntry, ServerOptions } from "./options.ts";
export { type EmbeddedServer, startServer } from "./server.ts";
