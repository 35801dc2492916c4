import type { Socket } from "node:net";

/** The pace of TCP keepalive probes, or false for none. See `TcpOptions.tcpKeepAlive`. */
export type TcpKeepAlive = "fast" | "slow" | false;

/** How long a connection may be silent before it is probed. */
const PROBE_AFTER_MS = 30_000;
/** The shortest idle time that the kernel accepts. */
const IDLE_MIN_MS = 1_000;
/** How long keepalive stays on for one slow probe. The kernel would send a second probe after one second. */
const PROBE_WINDOW_MS = 300;

/** Starts TCP keepalive on a connected socket. Slow probes need Linux, so other systems send fast probes instead. */
export function startKeepAlive(socket: Socket, pace: TcpKeepAlive): void {
  if (pace === false) return;
  if (pace === "slow" && process.platform === "linux") probeSlowly(socket);
  else socket.setKeepAlive(true, PROBE_AFTER_MS);
}

/**
 * Sends one probe every 30 s, so that the kernel's ten probes span five minutes.
 *
 * Node sets the interval between probes to one second, and only recent versions can change it. This function therefore
 * turns keepalive on for each probe, and then off again. Linux probes at once if the connection has already been idle
 * for long enough, and keeps its count of unanswered probes while keepalive is off.
 */
function probeSlowly(socket: Socket): void {
  const timer = setInterval(() => {
    socket.setKeepAlive(true, IDLE_MIN_MS);
    setTimeout(() => socket.setKeepAlive(false), PROBE_WINDOW_MS).unref();
  }, PROBE_AFTER_MS);
  timer.unref();
  socket.once("close", () => clearInterval(timer));
}
