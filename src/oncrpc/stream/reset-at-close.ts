/** SO_LINGER with a time of 0, which Node.js does not offer. The kernel then resets a connection even if the process is killed. */
import type { Socket } from "node:net";
import { descriptorOf, loadFfi } from "../../base/os/ffi.ts";

const SETSOCKOPT = { arguments: ["int32", "int32", "int32", "pointer", "uint32"], return: "int32" } as const;

let setLinger: ((fd: number, linger: Int32Array) => unknown) | undefined;

/** It has no effect on Windows, or if Node.js lacks `node:ffi` or forbids its use. */
export function resetAtClose(socket: Socket, resets: boolean): void {
  const fd = descriptorOf(socket);
  setLinger ??= loadSetLinger();
  if (fd !== undefined) setLinger(fd, Int32Array.of(Number(resets), 0));
}

function loadSetLinger(): NonNullable<typeof setLinger> {
  // SOL_SOCKET and SO_LINGER in Linux, and in the systems that descend from BSD.
  const [level, option] = process.platform === "linux" ? [1, 13] : [0xffff, 0x80];
  try {
    const { setsockopt } = loadFfi().dlopen(null, { setsockopt: SETSOCKOPT }).functions;
    return (fd, linger) => setsockopt(fd, level, option, linger, linger.byteLength);
  } catch {
    return () => {};
  }
}
