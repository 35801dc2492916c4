/** Nobody gets past their rights, whatever they call, and however long it takes. */
import { X509Certificate } from "node:crypto";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { makeCertificate } from "../../../src/cli/kv-client/certs/make-certificate.ts";
import { missingRight } from "../../../src/kv/client/calls/missing-right.ts";
import { withRights } from "../../../src/kv/front/rights-guard.ts";
import {
  KV_GET,
  KV_MAY_ADMINISTER,
  KV_MAY_READ,
  KV_MAY_WRITE,
  KV_WITH_LEASE_NAMES,
  KvChangeKind,
  KvConsistency,
  KvField,
  type KvGetRes,
  KvOpKind,
  type KvRight,
  KvStatus,
  KvWhen,
} from "../../../src/kv/gen/kv.ts";
import { routed } from "../../../src/kv/native/handlers/routes.ts";
import { withCondition } from "../../../src/kv/protocol/access-condition.ts";
import { handlersFrom, kvService } from "../../../src/kv/protocol/handlers.ts";
import { Access } from "../../../src/kv/protocol/model/access.ts";
import { type ArgsOf, type KeySpan, type KvName, PROCEDURES } from "../../../src/kv/protocol/procedures.ts";
import { AuthStat } from "../../../src/oncrpc/gen/rpc.ts";
import { type CallContext, CallRefusal } from "../../../src/oncrpc/index.ts";
import { EncodedResult, encodeResult, LateResult } from "../../../src/oncrpc/late-result.ts";
import { callContext } from "../../support/call-context.ts";

const NO_KEY = new Uint8Array(0);
const KEY = Buffer.from("secret/key");
const EVERYTHING = { start: NO_KEY, end: NO_KEY };
const SESSION = { session: new Uint8Array(8), sequence: 0 };
const LEASE = new Uint8Array(8);
const ALWAYS = { when: KvWhen.KV_ALWAYS } as const;
const { KV_LINEARIZABLE: consistency } = KvConsistency;
const op = { kind: KvOpKind.KV_OP_GET, key: KEY, end: NO_KEY, value: NO_KEY, number: 0, lease: LEASE };

/** One call of each procedure. What is called with these shows or changes something that not everybody may know or change. */
const CALLS: { readonly [N in KvName]: ArgsOf<N> } = {
  null: undefined,
  put: { ...SESSION, key: KEY, value: NO_KEY, condition: ALWAYS },
  putSeries: { ...SESSION, key: KEY, lease: LEASE, values: [NO_KEY] },
  get: { key: KEY, revision: 0, consistency },
  delete: { ...SESSION, key: KEY, condition: ALWAYS },
  range: { ...EVERYTHING, limit: 0, revision: 0, consistency },
  status: undefined,
  replicas: { revision: 1, waitMs: 0 },
  snapshotOpen: { revision: 0, consistency } as ArgsOf<"snapshotOpen">,
  snapshotRead: { id: 1 } as unknown as ArgsOf<"snapshotRead">,
  snapshotHistory: { id: 1 } as ArgsOf<"snapshotHistory">,
  members: { consistency },
  changeMembers: { change: { kind: KvChangeKind.KV_REMOVE_MEMBER, remove: 1 } },
  changeMembersSince: { change: { kind: KvChangeKind.KV_REMOVE_MEMBER, remove: 1 }, term: 1, lastIndex: 1 },
  moveLeader: { server: 0 },
  compact: { revision: 1 },
  settings: { consistency },
  changeSettings: { session: new Uint8Array(8), sequence: 0, changes: [] },
  watch: { cluster: 0, from: 1, spans: [EVERYTHING], flags: 0, waitMs: 0, gatherMs: 0 },
  list: { span: { start: KEY, end: NO_KEY } } as unknown as ArgsOf<"list">,
  listData: { span: { start: KEY, end: NO_KEY } } as unknown as ArgsOf<"list">,
  txn: { ...SESSION, branches: [{ checks: [], ops: [op] }] } as ArgsOf<"txn">,
  leaseGrant: { lease: LEASE, ttlMs: 2_000, endsWithKeys: false },
  leaseRenew: { leases: [LEASE] },
  leaseRevoke: { leases: [LEASE], onlyLate: false },
  leases: { from: LEASE, consistency },
  leaseKeys: { lease: LEASE, spans: [{ start: KEY, end: NO_KEY }], from: NO_KEY, consistency },
  lock: { ...SESSION, name: KEY, value: NO_KEY, ttlMs: 2_000, onlyIfFree: false },
  lockWithLimit: { ...SESSION, name: KEY, value: NO_KEY, ttlMs: 2_000, onlyIfFree: false, limit: 2 },
  lockHolders: { name: KEY, consistency },
  lockWait: { place: KEY, waitMs: 0 },
  access: { consistency },
  changeAccess: { granted: [], revoked: [] },
  createSecret: { secret: new Uint8Array(32) },
  metrics: undefined,
  journal: undefined,
  storage: undefined,
  roundTrips: undefined,
  clients: undefined,
  resources: { withHolders: true },
  entries: { span: { start: KEY, end: KEY }, flags: KV_WITH_LEASE_NAMES } as unknown as ArgsOf<"entries">,
  history: { key: KEY, limit: 0, revision: 0, consistency },
  stamps: { keys: [{ key: KEY, revision: 0 }], consistency },
  revisionAt: { timeMs: 1, consistency },
  log: { spans: [{ start: KEY, end: KEY }] } as unknown as ArgsOf<"log">,
  whoami: { consistency },
  identity: { consistency },
};
const ANSWERED_AS_THEY_ARE = (Object.keys(PROCEDURES) as KvName[]).filter(
  (name) => name !== "whoami" && name !== "identity" && name !== "createSecret",
);
/** These reveal no keys and change nothing. */
const OPEN: readonly KvName[] = [
  "null",
  "status",
  "replicas",
  "members",
  "settings",
  "revisionAt",
  "metrics",
  "journal",
  "storage",
  "roundTrips",
  "resources",
];

const { certificate } = await makeCertificate({ kind: "client", user: "ann", groups: ["dev"] }, 1);
const ANN: CallContext = callContext({
  tls: { protocol: "TLSv1.3", cipher: "", peerCertificate: new X509Certificate(certificate) },
});
const NOBODY = callContext();

function granted(who: string, may: number, start = "", end = ""): KvRight {
  return { who, denied: false, may, start: Buffer.from(start), end: Buffer.from(end) };
}

const OPERATION_MEMBERS = granted("group:ops", KV_MAY_ADMINISTER);

const HEADER = { cluster: 1, server: 1, term: 1, revision: 1 };

/** What a server answers to everything, when `answer` resolves. */
class Bench {
  readonly access: Access;
  answer: Promise<unknown> = Promise.resolve("answered");
  /** What the server had not heard of yet. */
  news: (access: Access) => void = () => {};
  isCurrent = true;
  /** What the engine was last called with. */
  args: unknown;
  private readonly service: ReturnType<typeof kvService>;

  constructor(...rights: readonly KvRight[]) {
    this.access = new Access(rights);
    const catchUp = async (): Promise<boolean> => {
      this.news(this.access);
      return this.isCurrent;
    };
    const handlers = kvService(
      handlersFrom(() => (args) => {
        this.args = args;
        return this.answer;
      }),
    );
    this.service = withRights(handlers, () => ({
      access: this.access,
      catchUp,
      header: HEADER,
      peerAddresses: ["db2:9001"],
    }));
  }

  /** @returns undefined when it is denied */
  async call<N extends KvName>(
    name: N,
    context: CallContext,
    args: ArgsOf<N> = CALLS[name],
  ): Promise<unknown> {
    try {
      return await this.service.procedures.get(PROCEDURES[name].call.proc)!.handler(args, context);
    } catch (error) {
      assert.instance(error, CallRefusal);
      assert.equal((error as CallRefusal).refusedWith, { authStat: AuthStat.AUTH_TOOWEAK });
      return undefined;
    }
  }
}

test("every procedure is denied to a caller without rights, except those that reveal nothing", async () => {
  const bench = new Bench(OPERATION_MEMBERS);
  for (const name of ANSWERED_AS_THEY_ARE)
    for (const context of [ANN, NOBODY]) {
      const expected = OPEN.includes(name) ? "answered" : undefined;
      assert.is(await bench.call(name, context), expected, name);
    }
});

test("an administrator may call every procedure, and without any rights everybody may, but not grant without a name", async () => {
  for (const bench of [new Bench(granted("user:ann", KV_MAY_ADMINISTER)), new Bench()])
    for (const name of ANSWERED_AS_THEY_ARE) assert.is(await bench.call(name, ANN), "answered", name);
  assert.is(await new Bench().call("put", NOBODY), "answered");
  assert.is(await new Bench().call("changeAccess", NOBODY), undefined);
});

test("not even an administrator may choose the cluster's secret", async () => {
  const bench = new Bench(granted("user:ann", KV_MAY_ADMINISTER));
  for (const context of [ANN, NOBODY]) assert.is(await bench.call("createSecret", context), undefined);
});

test("a conditional change reaches the engine only at its version, even if the server was behind", async () => {
  const bench = new Bench(granted("user:ann", KV_MAY_ADMINISTER));
  const change = { granted: [granted("user:bob", KV_MAY_READ)], revoked: [] };
  bench.news = (access) => access.change({ granted: [OPERATION_MEMBERS], revoked: [] });
  assert.is(await bench.call("changeAccess", ANN, withCondition(change, 1)), "answered");
  assert.equal(bench.args, change);
  const late = (await bench.call("changeAccess", ANN, withCondition(change, 0))) as KvGetRes;
  assert.is(late.result.status, KvStatus.KV_CONFLICT);
});

test("a right to some keys is one to these alone: in transactions, watches, lists and ranges with open ends too", async () => {
  const bench = new Bench(
    OPERATION_MEMBERS,
    granted("group:dev", KV_MAY_READ | KV_MAY_WRITE, "app/", "app0"),
  );
  const own = { start: Buffer.from("app/"), end: Buffer.from("app0") };
  const open = { start: own.start, end: NO_KEY };
  const key = Buffer.from("app/x");
  const is = async <N extends KvName>(isAllowed: boolean, name: N, args: ArgsOf<N>): Promise<void> =>
    assert.is(await bench.call(name, ANN, args), isAllowed ? "answered" : undefined, name);
  const watch = (...spans: KeySpan[]): ArgsOf<"watch"> => ({ ...CALLS.watch, spans });
  const txn = (...keys: Uint8Array[]): ArgsOf<"txn"> => ({
    ...SESSION,
    branches: keys.map((one) => ({ checks: [], ops: [{ ...op, key: one }] })),
  });
  const check = { field: KvField.KV_VALUE, relation: 0, key: KEY, end: NO_KEY, value: NO_KEY, number: 0 };
  await is(true, "put", { ...CALLS.put, key });
  await is(true, "putSeries", { ...CALLS.putSeries, key });
  await is(true, "range", { ...CALLS.range, ...own });
  await is(false, "range", { ...CALLS.range, ...open });
  await is(true, "list", { ...CALLS.list, span: own });
  await is(false, "list", { ...CALLS.list, span: open });
  await is(true, "watch", watch(own));
  await is(false, "watch", watch(open));
  await is(false, "watch", watch(own, { start: KEY, end: KEY }));
  await is(true, "txn", txn(key));
  await is(false, "txn", txn(key, KEY));
  const numbered = (one: Uint8Array): ArgsOf<"txn"> => ({
    ...SESSION,
    branches: [{ checks: [], ops: [{ ...op, kind: KvOpKind.KV_OP_PUT_NUMBERED, key: one }] }],
  });
  await is(true, "txn", numbered(own.start));
  await is(false, "txn", numbered(KEY));
  await is(false, "txn", numbered(Buffer.from("app")));
  const guessing = { ...SESSION, branches: [{ checks: [check], ops: [] }] };
  await is(false, "txn", guessing as unknown as ArgsOf<"txn">);
});

test("lease calls need the right to write some key, and the client names that right", async () => {
  const write = granted("group:dev", KV_MAY_WRITE, "b", "e");
  const denied = (start: string, end: string): KvRight => ({
    ...granted("user:ann", KV_MAY_WRITE, start, end),
    denied: true,
  });
  for (const [expected, ...rights] of [
    ["answered", write],
    ["answered", write, denied("a", "c"), denied("d", "")],
    [undefined, write, denied("a", "c"), denied("c", "e")],
    [undefined, granted("user:ann", KV_MAY_READ)],
    [undefined, granted("user:ann", KV_MAY_WRITE, "b", "b")],
  ] as const)
    for (const name of ["leaseGrant", "leaseRenew", "leaseRevoke"] as const)
      assert.is(await new Bench(OPERATION_MEMBERS, ...rights).call(name, ANN), expected, name);
  assert.match(missingRight(PROCEDURES.leaseRenew.call, CALLS.leaseRenew).text, "write at least one key;");
});

test("a procedure that declares nothing is denied, even to an administrator", async () => {
  const { touches } = PROCEDURES.get;
  Object.assign(PROCEDURES.get, { touches: () => ({}) });
  const bench = new Bench(granted("user:ann", KV_MAY_ADMINISTER));
  Object.assign(PROCEDURES.get, { touches });
  assert.is(await bench.call("get", ANN), undefined);
});

test("a caller who has waited for an answer does not get it when the right was taken back meanwhile", async () => {
  const read = granted("user:ann", KV_MAY_READ, "secret/", "secret0");
  const bench = new Bench(OPERATION_MEMBERS, read);
  let tell = (_: unknown): void => {};
  bench.answer = new Promise((resolve) => {
    tell = resolve;
  });
  const args = { ...CALLS.watch, spans: [{ start: KEY, end: KEY }] };
  const [first, second] = [bench.call("watch", ANN, args), bench.call("get", ANN)];
  bench.access.change({ granted: [], revoked: [read] });
  tell("answered");
  assert.equal([await first, await second], [undefined, undefined]);
});

test("a linearizable read is denied if its permission is revoked while it waits", async () => {
  const read = granted("user:ann", KV_MAY_READ, "secret/", "secret0");
  const access = new Access([OPERATION_MEMBERS, read]);
  let news = (): void => {};
  const catchUp = (): Promise<boolean> =>
    Promise.resolve()
      .then(news)
      .then(() => true);
  const parts = { reads: { pass: catchUp }, limits: { valueBytes: 1 } };
  const handlers = routed({ get: () => "answered" } as never, parts as never);
  const service = withRights(kvService(handlers), () => ({ access, catchUp, header: HEADER }));
  const get = async (): Promise<unknown> => service.procedures.get(KV_GET.proc)!.handler(CALLS.get, ANN);
  assert.is(await get(), "answered");
  news = () => void access.change({ granted: [], revoked: [read] });
  assert.instance(await get().catch((error: unknown) => error), CallRefusal);
});

test("a caller who takes an answer late does not get it when the right was taken back meanwhile", async () => {
  const read = granted("user:ann", KV_MAY_READ, "secret/", "secret0");
  const bench = new Bench(OPERATION_MEMBERS, read);
  bench.answer = Promise.resolve(new EncodedResult(Buffer.from("now")));
  assert.is(await textOf(bench), "now");
  bench.answer = Promise.resolve(new LateResult(() => new EncodedResult(Buffer.from("late"))));
  assert.is(await textOf(bench), "late");
  const late = await bench.call("get", ANN);
  bench.access.change({ granted: [], revoked: [read] });
  assert.throws(
    () => encodeResult(KV_GET.result, late as KvGetRes),
    (error: unknown) => error instanceof CallRefusal,
  );
});

async function textOf(bench: Bench): Promise<string> {
  return Buffer.from(encodeResult(KV_GET.result, (await bench.call("get", ANN)) as KvGetRes)).toString();
}

test("a server that is behind denies nothing that was granted, and lets nobody pass whom others would deny", async () => {
  const read = granted("user:ann", KV_MAY_READ, "secret/", "secret0");
  const behind = new Bench(OPERATION_MEMBERS);
  behind.news = (access) => void access.change({ granted: [read], revoked: [] });
  assert.is(await behind.call("get", ANN), "answered");
  const unaware = new Bench();
  unaware.news = (access) => void access.change({ granted: [OPERATION_MEMBERS], revoked: [] });
  assert.is(await unaware.call("changeMembers", ANN), undefined);
  const cutOff = new Bench(OPERATION_MEMBERS);
  cutOff.isCurrent = false;
  const { result } = (await cutOff.call("get", ANN)) as KvGetRes;
  assert.is(result.status, KvStatus.KV_UNAVAILABLE);
});

test("only an administrator is told the names of leases, with which any writer could end them", async () => {
  const flagsFor = async (...rights: KvRight[]): Promise<number> => {
    const bench = new Bench(...rights);
    assert.is(await bench.call("entries", ANN), "answered");
    return (bench.args as ArgsOf<"entries">).flags;
  };
  assert.is(await flagsFor(OPERATION_MEMBERS, granted("user:ann", KV_MAY_READ | KV_MAY_WRITE)), 0);
  assert.is(await flagsFor(granted("user:ann", KV_MAY_ADMINISTER)), KV_WITH_LEASE_NAMES);
  assert.is(await flagsFor(), KV_WITH_LEASE_NAMES);
});

test("whoami shows callers their own rights, and nobody else's", async () => {
  const own = granted("group:dev", KV_MAY_READ, "app/", "app0");
  const bench = new Bench(OPERATION_MEMBERS, own);
  bench.answer = Promise.resolve({ header: HEADER, result: { status: KvStatus.KV_OK } });
  const okFor = async (context: CallContext) =>
    ((await bench.call("whoami", context)) as { result: { ok: unknown } }).result.ok;
  assert.equal(await okFor(ANN), { names: ["user:ann", "group:dev"], unrestricted: false, rights: [own] });
  assert.equal(await okFor(NOBODY), { names: [], unrestricted: false, rights: [] });
});

test("the engine learns that the caller of a conditional change has gone", async () => {
  const access = new Access([granted("user:ann", KV_MAY_ADMINISTER)]);
  let hasGone = false;
  const handlers = handlersFrom(() => (_args, context) => {
    context.onGone(() => {
      hasGone = true;
    });
    return "answered";
  });
  const service = withRights(kvService(handlers), () => ({
    access,
    catchUp: async () => true,
    header: HEADER,
  }));
  const listeners = new Set<() => void>();
  const onGone = (listener: () => void): (() => void) => {
    listeners.add(listener);
    return () => listeners.delete(listener);
  };
  const { handler } = service.procedures.get(PROCEDURES.changeAccess.call.proc)!;
  await handler(withCondition(CALLS.changeAccess, access.version), { ...ANN, onGone });
  for (const listener of listeners) listener();
  assert.ok(hasGone);
});

test("another member's certificate may list the clients and holders, and gains nothing else", async () => {
  const serverAt = async (host: string): Promise<CallContext> => {
    const made = await makeCertificate({ kind: "server", hosts: [host] }, 1);
    return callContext({ tls: { ...ANN.tls!, peerCertificate: new X509Certificate(made.certificate) } });
  };
  const bench = new Bench(OPERATION_MEMBERS);
  const member = await serverAt("db2");
  for (const name of ANSWERED_AS_THEY_ARE)
    assert.is(
      (await bench.call(name, member)) === "answered",
      name === "clients" || OPEN.includes(name),
      name,
    );
  assert.is(await bench.call("clients", await serverAt("db9")), undefined);
  for (const caller of [member, await serverAt("db9"), ANN, NOBODY]) {
    await bench.call("resources", caller);
    assert.equal(bench.args, { withHolders: caller === member });
  }
});

test.run();
