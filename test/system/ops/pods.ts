/** The pods of ops/kubernetes.yaml as processes. They share one network here, so each has a loopback address of its own. */

import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { certificates, KvClient } from "../../../src/kv/index.ts";
import {
  KV_CLIENT,
  type Outcome,
  ROOT,
  type RunningProgram,
  run,
  start,
} from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

export const MANIFEST: string = readFileSync(join(ROOT, "ops/kubernetes.yaml"), "utf8");
export const PATH: string = `${join(ROOT, "bin")}:${process.env["PATH"]}`;
export const hostOf = (pod: number): string => `127.0.1.${pod + 1}`;

/** Runs the commands at the top of the manifest, and returns the directory of the certificates. */
export async function makeCertificates(): Promise<string> {
  const cwd = scratchDirectory();
  const lines = MANIFEST.match(/(?<=^# +)kv_client cert .*$/gm)!;
  const { code, stderr } = await run(["bash", "-ec", lines.join("\n")], {
    cwd,
    env: { PATH },
  });
  assert.is(code, 0, stderr);
  return join(cwd, "certs");
}

/** Gives the pods their host names, and returns the directory of their certificates. Needs `enterNamespaces`. */
export async function prepareHosts(): Promise<string> {
  const names = join(scratchDirectory(), "hosts");
  const lines = [0, 1, 2, 3, 4].map((pod) => `${hostOf(pod)} sundial-${pod}.sundial\n`);
  writeFileSync(names, `127.0.0.1 localhost\n${lines.join("")}`);
  assert.is((await run(["mount", "--bind", names, "/etc/hosts"])).code, 0);
  return makeCertificates();
}

export class Pods {
  readonly running: Map<number, RunningProgram> = new Map();
  private readonly volumes = scratchDirectory();
  protected readonly certs: string;

  constructor(certs: string) {
    this.certs = certs;
  }

  volumeOf(pod: number): string {
    return join(this.volumes, String(pod));
  }

  start(...pods: readonly number[]): void {
    for (const pod of pods) {
      mkdirSync(this.volumeOf(pod), { recursive: true });
      const command = this.commandOf(pod);
      this.running.set(pod, start(["/bin/sh", "-c", command], { env: { PATH, HOSTNAME: `sundial-${pod}` } }));
    }
  }

  protected commandOf(pod: number): string {
    return /- \|\n(.*?)\n +ports:/s
      .exec(MANIFEST)![1]!
      .replaceAll("/data/", `${this.volumeOf(pod)}/`)
      .replace("=/certs", `=${join(this.certs, "sundial-0.sundial")}`)
      .replaceAll("0.0.0.0", hostOf(pod));
  }

  /** Resolves with their exit codes. */
  stop(signal: NodeJS.Signals, ...pods: readonly number[]): Promise<(number | null)[]> {
    return Promise.all(
      pods.map(async (pod) => {
        const program = this.running.get(pod)!;
        this.running.delete(pod);
        program.process.kill(signal);
        return (await program.ended).code;
      }),
    );
  }

  loseVolume(pod: number): void {
    rmSync(this.volumeOf(pod), { recursive: true });
  }

  says(pod: number, text: RegExp): Promise<true> {
    return eventually(
      `pod ${pod} says ${text}`,
      () => text.test(this.running.get(pod)!.stderr()) || undefined,
    );
  }

  /** Asks as a kubelet does: by IP address, without showing or checking a certificate. */
  probe(pod: number, path: string): Promise<number | undefined> {
    return new Promise((resolve) => {
      get({ host: hostOf(pod), port: 9101, path, rejectUnauthorized: false, agent: false }, (response) =>
        resolve(response.resume().statusCode),
      ).on("error", () => resolve(undefined));
    });
  }

  /** The caller closes it. */
  client(...pods: readonly number[]): KvClient {
    const servers = pods.map((pod) => `sundial-${pod}.sundial:9001`);
    return new KvClient({ servers, transport: certificates(join(this.certs, "admin")), timeoutMs: 60_000 });
  }

  tryKvClient(...args: readonly string[]): Promise<Outcome> {
    const servers = [0, 1, 2].map((pod) => `sundial-${pod}.sundial:9001`).join();
    const flags = [`--server=${servers}`, `--certs=${join(this.certs, "admin")}`, "--timeout=60s"];
    return run([process.execPath, KV_CLIENT, ...flags, ...args]);
  }

  async kvClient(...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.tryKvClient(...args);
    assert.is(code, 0, stderr);
    return stdout;
  }

  /** Waits until the voters are these, as `id@pod`, and all of them are ready. */
  async areVoters(...wanted: readonly string[]): Promise<void> {
    for (const pod of wanted.map((one) => Number(one.split("@")[1])))
      await eventually(
        `pod ${pod} is ready`,
        async () => (await this.probe(pod, "/readyz")) === 200 || undefined,
      );
    await eventually(`the voters are ${wanted}`, async () => {
      const rows = (await this.kvClient("member", "list")).matchAll(
        /(\d+) +sundial-(\d)\S+ +(?:leader|voter)/g,
      );
      return [...rows].map(([, id, pod]) => `${id}@${pod}`).join() === wanted.join() || undefined;
    });
  }
}
