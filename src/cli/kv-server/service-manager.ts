import { spawn } from "node:child_process";

/**
 * Reports the server's state to systemd (sd_notify(3)), if systemd expects it. This runs `systemd-notify`, because Node
 * cannot send to a Unix datagram socket.
 */
export function tellServiceManager(state: "READY=1" | "STOPPING=1", say: (text: string) => void): void {
  if (process.env["NOTIFY_SOCKET"] === undefined) return;
  const child = spawn("systemd-notify", [state], { stdio: "ignore" });
  // Log a failure, because the unit has no start timeout and would otherwise hang without explanation.
  const failed = (why: string): void => say(`could not send ${state} to systemd: systemd-notify ${why}`);
  child.on("error", (error) => failed(`failed to start (${error.message})`));
  child.on("exit", (code) => code !== null && code !== 0 && failed(`exited with code ${code}`));
  child.unref();
}
