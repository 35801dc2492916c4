import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { eventually } from "./eventually.ts";

/** A program on a terminal of its own, by script(1). */
export class Terminal {
  /** All that it has shown. */
  text = "";
  private readonly child: ChildProcess;
  private readonly exit: Promise<unknown[]>;
  private seen = 0;

  constructor(command: string, env: Readonly<Record<string, string>> = {}) {
    this.child = spawn("script", ["-qfec", `stty cols 200 rows 50; exec ${command}`, "/dev/null"], {
      env: { ...process.env, NODE_OPTIONS: "", NO_COLOR: "", SHELL: "/bin/sh", TERM: "xterm", ...env },
    });
    this.exit = once(this.child, "close");
    this.child.stdout!.setEncoding("utf8").on("data", (text: string) => {
      this.text += text;
    });
  }

  type(keys: string): void {
    this.child.stdin!.write(keys);
  }

  /** Waits for something that comes after what was waited for before. */
  async shows(pattern: RegExp, patienceMs?: number): Promise<void> {
    const look = () => {
      const found = pattern.exec(this.text.slice(this.seen));
      if (found === null) throw new Error(JSON.stringify(this.text.slice(this.seen)));
      return found;
    };
    const found = await eventually(`the terminal shows ${pattern}`, look, patienceMs);
    this.seen += found.index + found[0].length;
  }

  async ended(): Promise<unknown> {
    return (await this.exit)[0];
  }

  close(): void {
    this.child.kill("SIGKILL");
  }
}
