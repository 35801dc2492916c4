import { spawn } from "node:child_process";

/**
 * Tells systemd how the server is (sd_notify(3)), where it has started the server and waits for that.
 *
 * It listens on a Unix datagram socket, for which Node has nothing; so its own program sends the message.
 */
export function tellServiceManager(state: "READY=1" | "STOPPING=1", say: (text: string) => void): void {
  if (process.env["NOTIFY_SOCKET"] === undefined) return;
  const child = spawn("systemd-notify", [state], { stdio: "ignore" });
  // The unit has no time-out for the start, so nobody else would say why it never ends.
  const failed = (why: string): void => say(`could not send ${state} to systemd: systemd-notify ${why}`);
  child.on("error", (error) => failed(`failed to start (${error.message})`));
  child.on("exit", (code) => code !== null && code !== 0 && failed(`exited with code ${code}`));
  child.unref();
}
