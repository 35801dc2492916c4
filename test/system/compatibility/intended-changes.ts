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
export const UPGRADE_OPTIONS: Readonly<Record<string, readonly string[]>> = {};

export type IntendedChange = TextChange | NameChange;

export const INTENDED_CHANGES: readonly IntendedChange[] = [
  {
    changelog: "new feature level 17",
    kind: "command",
    at: "snapshot status backup.sundial --output=json",
    released: '"featureLevel":16,"oldestRelease":"1.2.0"',
    today: '"featureLevel":17',
  },
  {
    changelog: "It skips a key that has its earlier value again",
    kind: "http",
    at: "GET /v1/undo?revision=3",
    released:
      '409,"headers":{"content-type":"application/problem+json"},"body":{"title":"string","status":409,"code":"CONFLICT","detail":"string","key":"cfg/b/c"}',
    today: '200,"headers":{"content-type":"application/json"},"body":{"restored":[],"deleted":[]}',
  },
  {
    changelog: "It skips a key that has its earlier value again",
    kind: "http",
    at: "POST /v1/undo?revision=4&readableOnly",
    released: '"keyHex":"ff"',
    today: '"skipped":[]',
  },
  {
    changelog: "keeps its quotes in an export",
    kind: "command",
    at: "export --prefix=document/ --format=yaml",
    released: "key: app/a\nvalue: one",
    today: 'key: "app/a"\nvalue: "one"',
  },
  {
    changelog: "Rolling upgrades from 1.4",
    kind: "idl",
    at: "raft.x",
    released: "raft_forward_res RAFT_FORWARD(raft_forward_args) = 6;",
    today: "",
  },
  {
    changelog: "Rolling upgrades from 1.4",
    kind: "idl",
    at: "raft.x",
    released: "raft_forward_res RAFT_FORWARD_CHECKED(raft_forward_checked_args) = 13;",
    today: "",
  },
  {
    changelog: "Below xid 65,536",
    kind: "task",
    at: "node toolkit.mjs",
    released: "is replayed: true\na repeated datagram from port 7001 is replayed: true",
    today: "is replayed: false\na repeated datagram from port 7001 is replayed: false",
  },
];
