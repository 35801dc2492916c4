import { isUtf8 } from "node:buffer";
import { boundsOf } from "../../client/arguments/read-arguments.ts";
import { hasCode, isForbidden } from "../../client/calls/try-failure.ts";
import type { KvEntry } from "../../client/keys/entries.ts";
import type { KvSpanOptions } from "../../client/keys/transaction.ts";
import type { KvClient } from "../../client/kv-client.ts";
import { KV_KEY_MAX, KV_MAY_READ } from "../../gen/kv.ts";
import { processClock } from "../../platform/process-clock.ts";
import { looksLikePlace } from "../../protocol/lease.ts";
import { expiryOf } from "../../protocol/model/expiry.ts";
import { BulkError } from "../base/errors.ts";
import { type PrefixChange, spanAround, startsWith, withPrefixChanged } from "../base/key-prefix.ts";
import { readAhead } from "../base/streams.ts";
import type { Change } from "../change.ts";
import { MapConflicts } from "../checks/map-conflicts.ts";
import { doublesSeparator, joinsNames, SiblingCheck } from "../checks/separators.ts";
import type { MarkRules } from "../marks/mark-plan.ts";
import {
  directoriesOf,
  levelOf,
  markedDirectoryOf,
  mayUseMarks,
  StoredMarks,
} from "../marks/stored-marks.ts";
import { haveSameValue, StoreReader, type Target } from "../reading/store-reader.ts";
import type { Plan } from "../writing/plan.ts";

export interface CopyRequest extends PrefixChange {
  /** Whether `from` is a prefix, and not a single key. */
  readonly isPrefix: boolean;
  readonly isMove: boolean;
  readonly ifAbsent: boolean;
  /** It must be false if `overlaps` is true. */
  readonly allowsBatches: boolean;
  /** Binary keys have no separators, so their prefixes are not checked. */
  readonly hasBinaryKeys: boolean;
  /** Whether a prefix may reach siblings, run into names, or double a separator. */
  readonly hasRawPrefix: boolean;
}

/** A source key, the name of its target, and the target's entry if the write depends on it. */
interface Pairing {
  readonly source: KvEntry;
  readonly key: Buffer;
  readonly target: Target | "unread";
  /** The entry that the target would replace, if the user may read it. The write need not depend on it. */
  readonly replaced: KvEntry | undefined;
}

/** Whether a copied key would land under the source prefix, where a second run would copy it again. */
export async function overlaps(kv: KvClient, { from, to }: PrefixChange): Promise<boolean> {
  if (!startsWith(from, to)) return startsWith(to, from);
  const prefix = withPrefixChanged(from, { from: to, to: from });
  return prefix.length <= KV_KEY_MAX && (await kv.count({ prefix, limit: 1, withLocks: true })) > 0;
}

/** Copies or moves keys, with their leases. */
export class Copy implements Change {
  readonly reader: StoreReader;
  readonly allowsBatches: boolean;
  readonly isRetried = true;
  readonly unchanged: readonly KvSpanOptions[] | undefined;
  readonly markRules: MarkRules;
  private readonly request: CopyRequest;
  private readonly span: KvSpanOptions;
  /** False if the user may not read the marks of a single source key. Its target then keeps its own mark. */
  private knowsSourceMarks = true;
  /** Set if the latest attempt is atomic, and so of a bounded size. */
  private conflicts: MapConflicts | undefined;

  constructor(kv: KvClient, request: CopyRequest) {
    this.reader = new StoreReader(kv);
    this.request = request;
    this.allowsBatches = request.allowsBatches;
    this.span = request.isPrefix ? { prefix: request.from } : spanAround([request.from]);
    this.unchanged = request.allowsBatches ? undefined : [this.span];
    const level = levelOf(request.to.toString());
    this.markRules = {
      describes: (directory) => this.knowsSourceMarks && directory.startsWith(level),
      keepsVariables: !request.isPrefix,
    };
  }

  start(): Promise<number> {
    return this.reader.revision(this.span);
  }

  async *describe(plan: Plan): AsyncGenerator<number> {
    const { request } = this;
    const checksNames = request.isPrefix && !request.hasBinaryKeys;
    const checksPrefix = checksNames && !request.hasRawPrefix;
    const mayBeDocument = !this.allowsBatches && !request.hasBinaryKeys && isUtf8(request.to);
    this.conflicts = mayBeDocument ? new MapConflicts(this.reader, Buffer.alloc(0)) : undefined;
    const siblings = new SiblingCheck(checksPrefix ? request.from : undefined);
    for await (const page of readAhead(this.pairings(plan))) {
      for (const pairing of page) {
        const { source, key } = pairing;
        const isWritten = this.planKey(plan, pairing);
        if (isWritten && pairing.replaced === undefined && isUtf8(key))
          this.conflicts?.addCreated(key, source.value);
        if (!isWritten && request.isMove) plan.marks.record(source.key, "left");
        if (!source.isLock) siblings.add(source.key, isWritten);
        if (isWritten && checksPrefix && joinsNames(request, key)) plan.findings.add("joinedName", key);
        if (isWritten && checksPrefix && doublesSeparator(request, key))
          plan.findings.add("doubledSeparator", key);
      }
      yield page.length;
    }
    siblings.report(plan.findings);
    await this.carryMarksAbove(plan);
    if (request.isMove) plan.marks.listed = [boundsOf(this.span)];
  }

  /** Ordinary keys may be both `a` and `a/b`. Only marks above the target show that they form a document. */
  async review({ marks, findings }: Plan): Promise<void> {
    const above = directoriesOf(this.request.to.toString()).filter((directory) => directory !== "");
    const isDocument = above.some((directory) => marks.stored.parts.get(directory)?.length);
    await this.conflicts?.report(marks, findings, isDocument ? "copiesOntoMap" : "besideMap");
  }

  /** Reports the source keys that another client created during a move in batches. */
  async verify({ revision, findings }: Plan): Promise<void> {
    if (!this.request.isMove || !this.allowsBatches) return;
    for await (const { entries } of this.reader.pages(this.span))
      for (const { key, createRevision, isLock } of entries)
        if (createRevision > revision && !isLock) findings.add("changed", key);
  }

  /** Returns whether the target is written. */
  private planKey(plan: Plan, { source, key, target, replaced }: Pairing): boolean {
    const { isMove, ifAbsent } = this.request;
    const current = typeof target === "string" ? undefined : target;
    if (source.isLock) plan.findings.add("lock", source.key);
    else if (ifAbsent && current !== undefined && !this.isFromEarlierRun(source, current))
      throw new BulkError({ code: "targetExists", key });
    else if (target === "deleted") plan.findings.add("changed", key);
    else if (!isMove && current !== undefined && isCopy(source, current)) {
      plan.unchanged += 1;
      plan.marks.record(key, "kept");
    } else if (plan.mayOverwrite(current)) {
      if (replaced !== undefined) this.checkExpiry(plan, source, replaced);
      if (replaced !== undefined && target === "unread") plan.marks.replaced.add(key);
      this.addStep(plan, source, key, target === "unread" ? undefined : (current?.modRevision ?? 0));
      return true;
    }
    return false;
  }

  private checkExpiry({ findings }: Plan, source: KvEntry, replaced: KvEntry): void {
    const { isMove, isPrefix, from } = this.request;
    // A target that is itself moved keeps its expiry under its new name.
    if (isMove && isPrefix && startsWith(replaced.key, from)) return;
    const before = expiryOf(replaced);
    const after = expiryOf(source);
    if (before === "expiring" && after === "permanent") findings.add("targetLosesLease", replaced.key);
    if (before === "permanent" && after === "expiring") findings.add("targetGainsLease", replaced.key);
  }

  private addStep(plan: Plan, source: KvEntry, key: Buffer, modRevision: number | undefined): void {
    const { isMove } = this.request;
    // Reuse the source's lease only for a move or a single-transaction copy. A lease holds a limited number of
    // keys, and a large copy must not use up that capacity.
    const id = isMove || !this.allowsBatches ? source.lease?.id : undefined;
    const lease = source.lease && { id, endMs: processClock.nowMs() + source.lease.leftMs };
    if (lease !== undefined && id === undefined) plan.findings.add("newLease");
    // Require an unchanged source for a move, and also for an expiring key, whose lease may change with its value.
    const isChecked = isMove || expiryOf(source) !== "permanent";
    const check = isChecked
      ? { key: source.key, modRevision: source.modRevision, isMoved: isMove }
      : undefined;
    plan.add({ key, value: plan.valueOf(source, plan.revision), modRevision, lease, source: check });
  }

  private isFromEarlierRun(source: KvEntry, current: KvEntry): boolean {
    const isResumable = this.allowsBatches && !this.request.isMove;
    return isResumable && haveSameValue(source, current) && expiryOf(current) === expiryOf(source);
  }

  private async *pairings(plan: Plan): AsyncGenerator<Pairing[]> {
    const { revision } = plan;
    // Copy nothing at revision 0, when the store was empty. A read at revision 0 would return the latest keys.
    if (revision === 0) return;
    const { reader, allowsBatches, request } = this;
    // A single transaction does not depend on its targets, so write permission is enough for them.
    const mustRead = (key: Buffer): boolean => allowsBatches || request.ifAbsent || looksLikePlace(key);
    // Batches read their values when they are written, so only a comparison with the targets needs them now.
    const values = allowsBatches && !request.isMove && (await this.hasTargets());
    for await (const page of readAhead(
      reader.pages({ ...this.span, revision, values: values || !allowsBatches }),
    )) {
      const entries = await this.withoutMarks(plan, page.entries);
      const keys = entries.map(({ key }) => this.targetOf(key));
      const found = await reader.lookUp(keys.filter(mustRead), { values }, entries);
      const targets = allowsBatches ? await reader.markDeletedSince(plan, keys, found) : found;
      const others = await this.lookUpIfReadable(keys.filter((key) => !mustRead(key)));
      let next = 0;
      yield keys.map((key, at): Pairing => {
        const source = entries[at]!;
        if (!mustRead(key)) return { source, key, target: "unread", replaced: others[at - next] };
        const index = next++;
        return { source, key, target: targets[index], replaced: found[index] };
      });
    }
  }

  private async hasTargets(): Promise<boolean> {
    const { reader, request } = this;
    const span = boundsOf({ prefix: request.to });
    if (!(await reader.may(KV_MAY_READ, span))) return true;
    return reader.kv.count({ ...span, limit: 1 }).then(
      (count) => count > 0,
      () => true,
    );
  }

  /** Passes the marks among some entries to the plan, and returns the other entries. */
  private async withoutMarks(plan: Plan, entries: readonly KvEntry[]): Promise<readonly KvEntry[]> {
    const { reader, request } = this;
    if (!request.isPrefix || !isUtf8(request.to)) return entries;
    const candidates = entries.filter(({ key }) => markedDirectoryOf(key) !== undefined);
    const directories = new Set(candidates.map(({ key }) => markedDirectoryOf(key)!));
    const stored = new StoredMarks(reader, plan.revision);
    if (candidates.every(({ value, size }) => value.length === size))
      stored.update(candidates, plan.revision);
    else await stored.read([...directories]);
    const valid = new Set<string>();
    for (const [directory, parts] of stored.parts) {
      plan.marks.carry(directory, stored.marksOf(directory), request);
      if (request.isMove) plan.marks.visit(directory);
      for (const { key, marks } of parts) if (marks !== undefined) valid.add(key);
    }
    return valid.size === 0 ? entries : entries.filter(({ key }) => !valid.has(key.toString()));
  }

  /** A single key, or a prefix that ends inside a name, has its marks in keys outside of it. */
  private async carryMarksAbove(plan: Plan): Promise<void> {
    const { from, to, isPrefix } = this.request;
    if (!isUtf8(from) || !isUtf8(to)) return;
    if (isPrefix) plan.marks.visit(to.toString());
    else this.knowsSourceMarks = await mayUseMarks(this.reader, levelOf(from.toString()), KV_MAY_READ);
    const above = directoriesOf(from.toString()).filter(
      (directory) => !isPrefix || directory !== from.toString(),
    );
    const stored = await new StoredMarks(this.reader, plan.revision).read(above);
    for (const directory of above.reverse())
      plan.marks.carry(directory, stored.marksOf(directory), this.request);
  }

  private async lookUpIfReadable(keys: readonly Buffer[]): Promise<(KvEntry | undefined)[]> {
    try {
      return await this.reader.lookUp(keys);
    } catch (error) {
      if (isForbidden(error) || hasCode(error, "TOO_LARGE")) return [];
      throw error;
    }
  }

  private targetOf(source: Buffer): Buffer {
    const key = withPrefixChanged(source, this.request);
    if (key.length > 0 && key.length <= KV_KEY_MAX) return key;
    throw new BulkError({ code: "invalidTarget", key: source, targetBytes: key.length });
  }
}

function isCopy(source: KvEntry, target: KvEntry): boolean {
  const arePermanent = expiryOf(source) === "permanent" && expiryOf(target) === "permanent";
  const shareLease = source.lease?.id !== undefined && source.lease.id === target.lease?.id;
  return (arePermanent || shareLease) && haveSameValue(source, target);
}
