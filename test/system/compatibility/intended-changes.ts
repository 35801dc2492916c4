/** Where today's build differs from the baseline on purpose. README.md has an example of each kind. */

interface Announced {
  /** Text from the change's line in CHANGELOG.md, under "Unreleased". */
  readonly changelog: string;
}

/** A change that replaces a text in the baseline's result or declaration. */
export interface TextChange extends Announced {
  readonly kind: "task" | "command" | "http" | "typescript" | "idl";
  /** The step's first line, the command's arguments, the request's method and path, or the file in `dist/` or `idl/`. */
  readonly at: string;
  readonly released: string;
  readonly today: string;
  /**
   * For a recorded command that no longer writes: the arguments of a command that runs next, and is not compared. It
   * makes the write unless that has happened, so that the later commands find the recorded keys and revisions.
   */
  readonly followUp?: string;
}

/** A name in a client that was removed or changed incompatibly, or an alert whose released rule no longer works. */
export interface NameChange extends Announced {
  readonly kind: "python" | "go" | "alert";
  readonly name: string;
}

/** The options that today's `kv_client` needs to leave the store as a recorded command did, as their upgrade steps say. */
export const UPGRADE_OPTIONS: Readonly<Record<string, readonly string[]>> = {
  "bench put --total=10 --clients=2": ["--keep"],
};

export type IntendedChange = TextChange | NameChange;

export const INTENDED_CHANGES: readonly IntendedChange[] = [
  {
    changelog: "A client without servers was an error",
    kind: "typescript",
    at: "kv/client/client-options.d.ts",
    released: "readonly servers: readonly string[];",
    today: "readonly servers?: readonly string[] | undefined;",
  },
  { changelog: "`CacheOptions` cannot be compared with `==`", kind: "go", name: "CacheOptions" },
  {
    changelog: "also have the field `keyText`",
    kind: "typescript",
    at: "*",
    released: "",
    today: " & KvKeyText",
  },
  {
    changelog: "and so did `convertNumbers: true`",
    kind: "typescript",
    at: "oncrpc/server/server.d.ts",
    released: "readonly convertNumbers?: boolean | undefined;",
    today: "",
  },
  {
    changelog: "`CallContext` also has `signal` and `remote`",
    kind: "typescript",
    at: "oncrpc/procedure.d.ts",
    released: "readonly peer: string;",
    today:
      "readonly peer: string; readonly signal: AbortSignal; readonly remote: { readonly host: string; readonly port: number } | undefined;",
  },
  {
    changelog: "The first upgraded leader raises the level to 16",
    kind: "command",
    at: "snapshot status backup.sundial --output=json",
    released: '"featureLevel":12,"oldestRelease":"0.5.0"',
    today: '"featureLevel":16,"oldestRelease":"1.2.0"',
  },
  {
    changelog: "Only the user `admin` and the group `admin` have access",
    kind: "task",
    at: "as ann kv_client access deny user:bob read app/secret && as ann kv_client access list",
    released: [
      "WHO                RIGHTS  KEYS",
      "user:ann  may      admin",
      'user:bob  may      read    "app/"...',
      'user:bob  may      write   "app/bob/"...',
      'user:bob  may not  read    "app/secret"...',
    ].join("\n"),
    today: [
      "WHO                   RIGHTS  KEYS",
      "user:admin   may      admin",
      "group:admin  may      admin",
      "user:ann     may      admin",
      'user:bob     may      read    "app/"...',
      'user:bob     may      write   "app/bob/"...',
      'user:bob     may not  read    "app/secret"...',
    ].join("\n"),
  },
  {
    changelog: "They check the whole plan first, write nothing and exit with 2",
    kind: "task",
    at: "kv_client export --prefix cfg/ | head -5 | kv_client import - --add-prefix cut/",
    released: "INCOMPLETE 5 written, 0 unchanged, 0 deleted\n\n[exit 6]",
    today: "\n[exit 2]",
  },
  {
    changelog: "A missing key is a conflict, and nothing is written",
    kind: "command",
    at: "put cfg/kept new --keep-ttl --no-wait",
    released: "OK\n\n[exit 0]",
    today: "\n[exit 1]",
    followUp: "put cfg/kept new --if-absent --no-wait",
  },
  {
    changelog: "They leave lock entries out",
    kind: "task",
    at: "kv_client ls -l locks/nightly/ -o json | shape",
    released:
      '{"key":"string","createRevision":"number","modRevision":"number","keyVersion":"number","size":"number","lease":{"ttlMs":"number","leftMs":"number"},"isLock":"boolean"}',
    today: "",
  },
  {
    changelog: "They leave lock entries out",
    kind: "http",
    at: "GET /v1/keys?prefix=held/",
    released:
      '{"key":"held/job/0000000000000014","createRevision":20,"modRevision":20,"keyVersion":1,"size":0,"lease":{"ttlMs":600000,"leftMs":"number"},"isLock":true}',
    today: "",
  },
  {
    changelog: "the alarm `history_waits`",
    kind: "task",
    at: "metrics",
    released: String.raw`"sundial_alarm{alarm=\"history_waits\"}":true,`,
    today: "",
  },
  {
    changelog: "RAFT_READ_INDEX, the alarm",
    kind: "idl",
    at: "raft.x",
    released: "raft_read_index_res RAFT_READ_INDEX(raft_read_index_args) = 5;",
    today: "",
  },
  {
    changelog: "Its value is the host name and the process id",
    kind: "task",
    at: "kv_client export --prefix locks/ --plain | tee locks.jsonl | without_ids",
    released: '"value":""',
    today: '"value":"HOST pid 0"',
  },
  {
    changelog: "The job does not start, and the exit code is 2",
    kind: "task",
    at: `kv_client --server localhost:9005 lock locks/copy -- sh -c 'echo "$SUNDIAL_SERVERS"; kv_client get greeting'`,
    released: "localhost:9001\nHello Sundial\n\n[exit 0]",
    today: "\n[exit 2]",
  },
  {
    changelog: "The job does not start, and the exit code is 2",
    kind: "task",
    at: "kv_client --server localhost:9005 lock locks/nightly --wait 0 -- echo free in the copy",
    released: "free in the copy\n\n[exit 0]",
    today: "\n[exit 2]",
  },
  {
    changelog: "It requires Node.js 26.15",
    kind: "task",
    at: "jq -c '{engines, bin}' node_modules/sundial-kv/package.json",
    released: ">=20.15",
    today: ">=26.15",
  },
  {
    changelog: "Keepalive stays on, and the kernel sends the slow probes",
    kind: "task",
    at: "node toolkit.mjs",
    released: "probed within a minute: false",
    today: "probed within a minute: true",
  },
  {
    changelog: "`listenUdp` did so for a finished call from a port below 1024",
    kind: "task",
    at: "node toolkit.mjs",
    released: "from port 700 is replayed: false",
    today: "from port 700 is replayed: true",
  },
  {
    changelog: "They are `Uint8Array<ArrayBuffer>` and `Buffer<ArrayBuffer>`",
    kind: "typescript",
    at: "*",
    released: "",
    today: "<ArrayBuffer>",
  },
  {
    changelog: "mounts and registrations support `await using`",
    kind: "typescript",
    at: "nfs/server.d.ts",
    released: "close(): Promise<void>;",
    today: "close(): Promise<void>;\n    [Symbol.asyncDispose](): Promise<void>;",
  },
  {
    changelog: "mounts and registrations support `await using`",
    kind: "typescript",
    at: "nfs/mount.d.ts",
    released: "close(): Promise<string | undefined>;",
    today: "close(): Promise<string | undefined>;\n    [Symbol.asyncDispose](): Promise<void>;",
  },
  {
    changelog: "mounts and registrations support `await using`",
    kind: "typescript",
    at: "oncrpc/rpcbind/serve-rpc.d.ts",
    released: "close(): Promise<void>;",
    today: "close(): Promise<void>;\n    [Symbol.asyncDispose](): Promise<void>;",
  },
  {
    changelog: "mounts and registrations support `await using`",
    kind: "typescript",
    at: "oncrpc/rpcbind/register.d.ts",
    released: "unregister(): Promise<void>;",
    today: "unregister(): Promise<void>;\n    [Symbol.asyncDispose](): Promise<void>;",
  },
  {
    changelog: "mounts and registrations support `await using`",
    kind: "typescript",
    at: "oncrpc/client/client.d.ts",
    released: "close(): void;",
    today: "close(): Promise<void>;\n    [Symbol.asyncDispose](): Promise<void>;",
  },
  {
    changelog: "Files have mode 600, and directories 700",
    kind: "task",
    at: 'kv_client export --prefix web/ --dir web; echo "exit $?"; files web',
    released: "web/.sundial-export 644",
    today: "web/.sundial-export 600",
  },
  {
    changelog: "Files have mode 600, and directories 700",
    kind: "task",
    at: 'kv_client export --prefix web/ --dir web; echo "exit $?"; files web',
    released: "web/fixed 644",
    today: "web/fixed 600",
  },
  {
    changelog: "The fields of `CallOptions` and `SendOptions` accept `undefined`",
    kind: "typescript",
    at: "oncrpc/procedure.d.ts",
    released: "credential?: Credential;",
    today: "credential?: Credential | undefined;",
  },
  {
    changelog: "The fields of `CallOptions` and `SendOptions` accept `undefined`",
    kind: "typescript",
    at: "oncrpc/procedure.d.ts",
    released: "timeoutMs?: number;",
    today: "timeoutMs?: number | undefined;",
  },
  {
    changelog: "The fields of `CallOptions` and `SendOptions` accept `undefined`",
    kind: "typescript",
    at: "oncrpc/procedure.d.ts",
    released: "signal?: AbortSignal;",
    today: "signal?: AbortSignal | undefined;",
  },
  {
    changelog: "Root on another machine was root on an NFS export",
    kind: "task",
    at: "for program in kv_server kv_client rpcgen-ts rpcbind-ts rpcinfo-ts rpcjson-ts nfsd-ts; do",
    released: String.raw`"--squash":"\"none\""`,
    today: '"--squash":null',
  },
  {
    changelog: "`UnavailableError` had the attribute `is_unsupported`",
    kind: "python",
    name: "sundial._errors.UnavailableError.is_unsupported",
  },
  {
    changelog: "accepted unknown enum values and trailing bytes",
    kind: "python",
    name: "sundial._rpc.server.serve",
  },
  {
    changelog: "An RPC client closed without confirming its one-way calls",
    kind: "python",
    name: "sundial._rpc.connection.Connection.__exit__",
  },
  ...["KvKey", "KvValue", "KvRevision", "KvSession", "KvLease", "KvSnapshotItem", "KvCallerName"].map(
    (name): NameChange => ({
      changelog: "A `typedef` is a `type` statement",
      kind: "python",
      name: `sundial.gen.kv.${name}`,
    }),
  ),
];
