/** The jobs that `kv_client` and `etcdctl` both have. */
import { hash } from "node:crypto";
import { readFileSync, rmSync } from "node:fs";
import { DATA_PREFIX, keyAt, LOCK_NAME, TXN_KEYS, valueAt } from "../harness/interfaces-plan.ts";
import type { Data } from "./clusters.ts";
import type { JobName } from "./selection.ts";
import type { Invocation } from "./timed-command.ts";
import type { Command } from "./tools.ts";

const LARGE_KEY = "large";
const LARGE_VALUE = valueAt(0, 65_536);
const WATCHED_KEYS = 10_000;
const SHA256_BYTES = 32;

export interface CommandLines {
  readonly data: Data;
  /** Each command with the address of its leader. */
  readonly kvClient: Command;
  readonly etcdctl: Command;
  /** A path for a backup. */
  readonly file: string;
  readonly run: (command: Command) => Promise<string>;
}

export interface CommandJob {
  readonly name: JobName;
  readonly title: string;
  /** The number of keys that one run handles. A job without it is dominated by the start of the program. */
  readonly keys?: number;
  /** The least ratio. */
  readonly target?: number;
  /** Runs once, before both sides. */
  readonly prepare?: () => Promise<unknown>;
  readonly sundial: Invocation;
  readonly peer: Invocation;
}

/** The jobs that read all data come first, while both stores have nothing else. */
export function commandJobs(lines: CommandLines): CommandJob[] {
  return [backup(lines), ...listings(lines), watch(lines), ...reads(lines), ...writes(lines)];
}

const prints =
  (expected: string): Invocation["isRight"] =>
  (output) =>
    output === expected;

const succeeds: Invocation["isRight"] = (output) => /^(OK|SUCCESS)\b/.test(output);

const counted = (keys: number): string => keys.toLocaleString("en-US");

function linesOf(keys: number, { valueBytes }: Data, separator: string): string[] {
  return Array.from({ length: keys }, (_, n) => `${keyAt(n)}${separator}${valueAt(n, valueBytes)}\n`);
}

function backup({ data, kvClient, etcdctl, file, run }: CommandLines): CommandJob {
  const takeFile = (): Buffer => {
    const bytes = readFileSync(file);
    rmSync(file);
    return bytes;
  };
  const lastValue = valueAt(data.keys - 1, data.valueBytes);
  return {
    name: "backup",
    title: `snapshot save of ${counted(data.keys)} keys`,
    keys: data.keys,
    target: 1,
    sundial: {
      command: [...kvClient, "snapshot", "save", file],
      isRight: async () => {
        await run([...kvClient, "snapshot", "status", file]);
        return takeFile().includes(lastValue);
      },
    },
    peer: {
      command: [...etcdctl, "snapshot", "save", file],
      isRight: () => {
        const bytes = takeFile();
        const digest = hash("sha256", bytes.subarray(0, -SHA256_BYTES), "buffer");
        return digest.equals(bytes.subarray(-SHA256_BYTES)) && bytes.includes(lastValue);
      },
    },
  };
}

/** Tests whether the output of `kv_client export` has exactly the data. */
export function isExportOf(data: Data, output: string): boolean {
  const pairs: { key: string; value: string }[] = output
    .split("\n")
    .filter((line) => line.startsWith('{"key"'))
    .map((line) => JSON.parse(line));
  return (
    pairs.length === data.keys &&
    pairs.every(({ key, value }, n) => key.endsWith(keyAt(n)) && value === valueAt(n, data.valueBytes))
  );
}

function isEtcdExportOf(data: Data, output: string): boolean {
  const { kvs } = JSON.parse(output) as { kvs: { key: string; value: string }[] };
  return (
    kvs.length === data.keys &&
    kvs.every(({ key, value }, n) => atob(key) === keyAt(n) && atob(value) === valueAt(n, data.valueBytes))
  );
}

function listings({ data, kvClient, etcdctl }: CommandLines): CommandJob[] {
  const { keys } = data;
  const etcdRange: Command = [...etcdctl, "get", "--prefix", DATA_PREFIX];
  return [
    {
      name: "export",
      title: `export of ${counted(keys)} keys`,
      keys,
      target: 1.3,
      sundial: {
        command: [...kvClient, "export", "--prefix", DATA_PREFIX],
        isRight: (output) => isExportOf(data, output),
      },
      peer: {
        command: [...etcdRange, "--write-out=json"],
        isRight: (output) => isEtcdExportOf(data, output),
      },
    },
    {
      name: "range",
      title: `range of ${counted(keys)} keys`,
      keys,
      target: 1.3,
      sundial: {
        command: [...kvClient, "range", "--prefix", DATA_PREFIX],
        isRight: prints(linesOf(keys, data, "\t").join("")),
      },
      peer: { command: etcdRange, isRight: prints(linesOf(keys, data, "\n").join("")) },
    },
  ];
}

function watch({ data, kvClient, etcdctl }: CommandLines): CommandJob {
  const keys = Math.min(WATCHED_KEYS, data.keys);
  const range = [keyAt(0), keyAt(keys)];
  const expected = linesOf(keys, data, " ").join("");
  // The transactions that wrote the keys were concurrent, so the changes are not in the order of the keys.
  const isRight = (output: string): boolean =>
    Array.from(output.matchAll(/(bench\/\S+)\s(\S+)/g), ([, key, value]) => `${key} ${value}\n`)
      .sort()
      .join("") === expected;
  return {
    name: "watch",
    title: `watch of ${counted(keys)} past changes`,
    keys,
    target: 1,
    sundial: { command: [...kvClient, "watch", "--from=1", ...range], lines: keys, isRight },
    peer: { command: [...etcdctl, "watch", "--rev=1", ...range], lines: 3 * keys, isRight },
  };
}

export function getOf(kvClient: Command, { valueBytes }: Data): Invocation {
  return { command: [...kvClient, "get", keyAt(0)], isRight: prints(`${valueAt(0, valueBytes)}\n`) };
}

function reads({ data, kvClient, etcdctl, run }: CommandLines): CommandJob[] {
  const get = getOf(kvClient, data);
  const isRight = prints(`${LARGE_VALUE}\n`);
  return [
    {
      name: "get",
      title: "get",
      sundial: get,
      peer: { ...get, command: [...etcdctl, "get", "--print-value-only", keyAt(0)] },
    },
    {
      name: "get-large",
      title: "get of 64 KiB",
      prepare: () =>
        Promise.all([kvClient, etcdctl].map((cli) => run([...cli, "put", LARGE_KEY, LARGE_VALUE]))),
      sundial: { command: [...kvClient, "get", LARGE_KEY], isRight },
      peer: { command: [...etcdctl, "get", "--print-value-only", LARGE_KEY], isRight },
    },
  ];
}

function writes({ data, kvClient, etcdctl }: CommandLines): CommandJob[] {
  const key = keyAt(0);
  const value = valueAt(0, data.valueBytes);
  const puts = linesOf(TXN_KEYS, data, " ")
    .map((line) => `put ${line}`)
    .join("");
  const locked = ["lock", LOCK_NAME, "--", "echo", "held"];
  return [
    {
      name: "put",
      title: "put",
      sundial: { command: [...kvClient, "put", key, value], isRight: succeeds },
      peer: { command: [...etcdctl, "put", key, value], isRight: succeeds },
    },
    {
      name: "put-large",
      title: "put of 64 KiB",
      sundial: { command: [...kvClient, "put", LARGE_KEY, "-"], input: LARGE_VALUE, isRight: succeeds },
      peer: { command: [...etcdctl, "put", LARGE_KEY], input: LARGE_VALUE, isRight: succeeds },
    },
    {
      name: "txn",
      title: "check and three puts",
      sundial: { command: [...kvClient, "txn"], input: `if ${key} = ${value}\n${puts}`, isRight: succeeds },
      peer: {
        command: [...etcdctl, "txn"],
        input: `value("${key}") = "${value}"\n\n${puts}\n\n`,
        isRight: succeeds,
      },
    },
    {
      name: "lock",
      title: "lock around a command",
      sundial: { command: [...kvClient, ...locked], isRight: prints("held\n") },
      peer: { command: [...etcdctl, ...locked], isRight: prints("held\n") },
    },
  ];
}
