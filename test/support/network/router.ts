import { execFileSync, spawn, spawnSync } from "node:child_process";
import { closeSync, openSync, readSync, writeSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { lackOf } from "../needs.ts";
import { scratchDirectory } from "../scratch-directory.ts";

const SOURCE = new URL("router.c", import.meta.url);
const REPLY_LIMIT_BYTES = 32;

/** Why this machine cannot run the router, or undefined if it can. */
export function lackOfRouter(): string | undefined {
  if (spawnSync("gcc", ["--version"]).status !== 0) return lackOf(["gcc"]);
  try {
    closeSync(openSync("/dev/net/tun", "r+"));
    return undefined;
  } catch (error) {
    return `TUN devices are not available: ${(error as Error).message}`;
  }
}

/** Compiles and runs `router.c`, which describes the commands. The router exits when this process does. */
export class Router {
  private readonly commands: number;
  private readonly replies: number;

  constructor() {
    const directory = scratchDirectory();
    const program = join(directory, "router");
    const commands = join(directory, "commands");
    const replies = join(directory, "replies");
    execFileSync("gcc", ["-O1", "-Wall", "-Wextra", fileURLToPath(SOURCE), "-o", program]);
    execFileSync("mkfifo", [commands, replies]);
    const child = spawn(program, [commands, replies], { stdio: ["ignore", "ignore", "inherit"] });
    if (child.pid === undefined) throw new Error(`cannot start ${program}`);
    child.unref();
    this.commands = openSync(commands, "w");
    this.replies = openSync(replies, "r");
  }

  /** Returns the reply once the command has taken effect. */
  execute(command: "attach" | "shape" | "cut" | "forget" | "count", ...args: readonly number[]): number {
    writeSync(this.commands, `${command} ${args.join(" ")}\n`);
    const reply = Buffer.alloc(REPLY_LIMIT_BYTES);
    const length = readSync(this.replies, reply);
    if (length === 0) throw new Error(`the router exited during the command "${command}"`);
    return Number(reply.toString("latin1", 0, length));
  }
}
