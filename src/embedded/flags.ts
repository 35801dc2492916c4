/** Checks the names and types of options, and converts options to flags. `kv_server` checks the flags' values. */
import { inspect } from "node:util";
import { TIMER_MAX_MS } from "../base/timer-delay.ts";
import { RAFT_MEMBERS_MAX } from "../kv/gen/raft.ts";
import { EmbeddedServerError } from "./errors.ts";
import type { ClusterOptions, CommonOptions, ServerOptions } from "./options.ts";

interface OptionType {
  readonly description: string;
  readonly accepts: (value: unknown) => boolean;
}

type OptionTypes<Options> = Readonly<Record<keyof Options, OptionType>>;

const INTEGER: OptionType = { description: "a whole number", accepts: Number.isInteger };
const BOOLEAN: OptionType = { description: "true or false", accepts: (value) => typeof value === "boolean" };
const FUNCTION: OptionType = { description: "a function", accepts: (value) => typeof value === "function" };
const STANDARD_OUTPUT = ["-", "/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"];

const STRING: OptionType = {
  description: "a string",
  accepts: (value) => typeof value === "string" && !value.includes("\0"),
};
const LIST: OptionType = {
  description: "a string or an array of strings",
  accepts: (value) => [value].flat().every(STRING.accepts),
};

function integerUpTo(max: number): OptionType {
  return {
    description: `a whole number from 1 to ${max}`,
    accepts: (value) => Number.isInteger(value) && Number(value) >= 1 && Number(value) <= max,
  };
}

function isUser(value: unknown): boolean {
  const { user, groups = [], ...others } = Object(value);
  const isName = (name: unknown): boolean => STRING.accepts(name) && name !== "";
  return isName(user) && Array.isArray(groups) && groups.every(isName) && Object.keys(others).length === 0;
}

const COMMON_OPTIONS: OptionTypes<CommonOptions> = {
  onLog: FUNCTION,
  onError: FUNCTION,
  heartbeatMs: INTEGER,
  electionTimeoutMs: INTEGER,
  requestTimeoutMs: INTEGER,
  maxConnections: INTEGER,
  maxValueBytes: INTEGER,
  logRetainMib: INTEGER,
  keyMemoryMib: INTEGER,
  diskReserveMib: INTEGER,
  compatibleWith: STRING,
  restore: STRING,
  keepRevisions: BOOLEAN,
  acceptNetworkDisk: BOOLEAN,
};

export const CLUSTER_OPTIONS: OptionTypes<ClusterOptions> = {
  size: integerUpTo(RAFT_MEMBERS_MAX),
  tls: { description: 'a user and optional groups, as in { user: "ann", groups: ["ops"] }', accepts: isUser },
  ...COMMON_OPTIONS,
};

export const LEADER_OPTIONS: OptionTypes<{ timeoutMs: number }> = { timeoutMs: integerUpTo(TIMER_MAX_MS) };

export const SERVER_OPTIONS: OptionTypes<ServerOptions> = {
  id: {
    description: 'a whole number or "auto"',
    accepts: (value) => value === "auto" || INTEGER.accepts(value),
  },
  port: INTEGER,
  peers: LIST,
  join: LIST,
  host: STRING,
  advertise: STRING,
  dataDir: STRING,
  acceptLoss: BOOLEAN,
  certs: STRING,
  admin: LIST,
  insecure: BOOLEAN,
  audit: {
    description: "the path of a file, because an embedded server has no standard output",
    accepts: (value) => STRING.accepts(value) && !STANDARD_OUTPUT.includes(String(value)),
  },
  rpcbind: BOOLEAN,
  http: {
    description: 'a port or "host:port"',
    accepts: (value) => INTEGER.accepts(value) || STRING.accepts(value),
  },
  httpData: BOOLEAN,
  httpAllowPlain: BOOLEAN,
  httpNames: LIST,
  httpOrigins: LIST,
  engine: STRING,
  etcd: LIST,
  etcdCacert: STRING,
  etcdCert: STRING,
  etcdKey: STRING,
  etcdUser: STRING,
  etcdPassword: STRING,
  etcdLockValidityMs: INTEGER,
  etcdAcceptUnsafeVersion: BOOLEAN,
  ...COMMON_OPTIONS,
};

/** Throws an `EmbeddedServerError` (`USAGE`) if an option is unknown or has the wrong type. */
export function checkOptions(options: unknown, types: Readonly<Record<string, OptionType>>): void {
  if (typeof options !== "object" || options === null || Symbol.iterator in options || "then" in options)
    throw new EmbeddedServerError(
      "USAGE",
      `options must be an object; got ${inspect(options, { depth: -1 })}`,
    );
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined) continue;
    if (!Object.hasOwn(types, name))
      throw new EmbeddedServerError(
        "USAGE",
        `unknown option ${name}; the options are ${Object.keys(types).join(", ")}`,
      );
    const { accepts, description } = types[name]!;
    if (accepts(value)) continue;
    // For the etcd options, show only the type of the value, because it can contain credentials.
    const shown = name.startsWith("etcd") ? typeof value : inspect(value);
    throw new EmbeddedServerError("USAGE", `${name} must be ${description}; got ${shown}`);
  }
}

/** Returns the arguments for `kv_server`. */
export function toFlags(options: ServerOptions): string[] {
  return Object.entries(options).flatMap(([name, value]) => {
    if (value === undefined || value === false || typeof value === "function") return [];
    const flag = `--${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
    return value === true ? flag : `${flag}=${[value].flat().join(",")}`;
  });
}
