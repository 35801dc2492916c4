import { spawn, spawnSync } from "node:child_process";
import { mkdirSync, openSync } from "node:fs";
import { sayLine } from "./operator-output.ts";

/** Runs the local etcd for `npm start -- --engine=etcd`. */

/** etcd's client port and peer port. They differ from the defaults, which a system-wide etcd service may be using. */
export const LOCAL_ETCD_PORTS: readonly number[] = [9379, 9380];
export const LOCAL_ETCD_URL: string = `http://127.0.0.1:${LOCAL_ETCD_PORTS[0]}`;
const LOG = "kv_data/etcd.log";

/** Runs etcd until standard input is closed, which happens however this process ends, kill -9 included. */
const UNTIL_INPUT_ENDS = 'exec 3<&0; (read _ <&3; kill $$) & exec etcd "$@"';

export function isEtcdInstalled(): boolean {
  return spawnSync("etcd", ["--version"]).status === 0;
}

export function startLocalEtcd(): { readonly ended: Promise<void>; stop(): Promise<void> } {
  const peer = `http://127.0.0.1:${LOCAL_ETCD_PORTS[1]}`;
  const flags = [
    ...["--data-dir=kv_data/etcd", `--initial-cluster=default=${peer}`],
    ...[`--listen-client-urls=${LOCAL_ETCD_URL}`, `--advertise-client-urls=${LOCAL_ETCD_URL}`],
    ...[`--listen-peer-urls=${peer}`, `--initial-advertise-peer-urls=${peer}`],
  ];
  mkdirSync("kv_data", { recursive: true });
  const log = openSync(LOG, "a");
  // Start etcd detached, so that Ctrl-C does not end it before the gateways that use it.
  const child = spawn("sh", ["-c", UNTIL_INPUT_ENDS, "sh", ...flags], {
    stdio: ["pipe", log, log],
    detached: true,
  });
  let isStopping = false;
  const ended = new Promise<void>((resolve) => {
    child.once("exit", (code, signal) => {
      if (!isStopping)
        sayLine(`etcd has ended (${signal ?? `exit code ${code}`}); see ${LOG} for the reason`);
      resolve();
    });
  });
  const stop = (): Promise<void> => {
    isStopping = true;
    child.stdin!.destroy();
    return ended;
  };
  return { ended, stop };
}
