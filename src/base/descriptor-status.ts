import { type BigIntStats, fstatSync } from "node:fs";

/**
 * Returns the status of a descriptor that may be a pipe or a socket.
 *
 * Node.js keeps the result of the last plain `fstatSync` in a buffer that `realpathSync` also reads. If that result is a
 * pipe or a socket, `require` stops following symbolic links, and so fails in a pnpm installation. Results with `bigint`
 * use another buffer.
 */
export function descriptorStatus(fd: number): BigIntStats {
  return fstatSync(fd, { bigint: true });
}
