import type { KvEntry } from "../../client/keys/entries.ts";
import type { KvClient } from "../../client/kv-client.ts";
import type { ExportRange } from "../../formats/export-lines.ts";
import { requireNoRefusal } from "../base/errors.ts";
import { Findings } from "../base/findings.ts";
import { readAhead } from "../base/streams.ts";
import { endsInName, SiblingCheck } from "../checks/separators.ts";
import type { Exclusions } from "../reading/exclusions.ts";
import { pagesOfRanges } from "../reading/included-ranges.ts";
import { type EntryPage, StoreReader } from "../reading/store-reader.ts";

/** Lists the keys to export in sorted order, always at the same revision. The pages can still contain excluded keys. */
export type ExportSource = (content: { readonly values: boolean }) => AsyncGenerator<EntryPage, void>;

export interface ExportSelection {
  readonly prefix: Buffer;
  readonly exclusions: Exclusions;
  readonly withoutLocks: boolean;
}

interface ReadOptions {
  readonly revision?: number;
  readonly serializable?: boolean;
}

interface CheckOptions {
  readonly needsData: boolean;
  /** Whether the prefix may reach siblings. */
  readonly hasRawPrefix: boolean;
}

const PAGE_KEYS = 1_000;
const PAGE_BYTES = 1 << 20;

/** The keys of an export. Call `check` before anything is written, and then read `pages`. */
export class Export {
  readonly findings: Findings = new Findings();
  readonly range: ExportRange;
  /** The revision that was read. */
  revision = 0;
  private readonly source: ExportSource;
  private readonly exclusions: Exclusions;

  constructor(source: ExportSource, { prefix, exclusions }: ExportSelection) {
    this.source = source;
    this.exclusions = exclusions;
    this.range = { prefix, exclude: exclusions.texts };
  }

  /** @throws BulkError if a pattern matches no key, if the prefix reaches a sibling, or if required data is missing */
  async check({ needsData, hasRawPrefix }: CheckOptions): Promise<void> {
    const { exclusions, findings } = this;
    await exclusions.tryOn(this.source({ values: false }));
    exclusions.reportUnmatched(findings);
    if (!hasRawPrefix && endsInName(this.range.prefix)) await this.checkSiblings();
    if (needsData && !(await this.hasData())) findings.add("emptyExport");
    requireNoRefusal(findings);
  }

  async *pages(): AsyncGenerator<KvEntry[], void> {
    for await (const { entries, revision } of readAhead(this.source({ values: true }))) {
      const included: KvEntry[] = [];
      for (const entry of entries) {
        if (this.exclusions.has(entry.key)) this.findings.add("excluded", entry.key);
        else included.push(entry);
      }
      this.revision = revision;
      yield included;
    }
  }

  private async checkSiblings(): Promise<void> {
    const siblings = new SiblingCheck(this.range.prefix);
    for await (const { entries } of this.source({ values: false }))
      for (const { key, isLock } of entries) if (!isLock) siblings.add(key, !this.exclusions.has(key));
    siblings.report(this.findings);
  }

  private async hasData(): Promise<boolean> {
    for await (const { entries } of this.source({ values: false }))
      if (entries.some(({ key, isLock }) => !isLock && !this.exclusions.has(key))) return true;
    return false;
  }
}

export function storeSource(
  kv: KvClient,
  { prefix, exclusions, withoutLocks }: ExportSelection,
  { revision = 0, serializable = false }: ReadOptions,
): ExportSource {
  const reader = new StoreReader(kv);
  let pinned = revision;
  return async function* ({ values }) {
    const ranges = await exclusions.rangesToRead(kv, { prefix });
    const options = { revision: pinned, serializable, withoutLocks, values };
    for await (const page of pagesOfRanges(reader, ranges, options, (level) => exclusions.hasAll(level))) {
      pinned ||= page.revision;
      yield page;
    }
  };
}

/** Returns the source for sorted entries that have already been read, such as those of a backup. */
export function listSource(
  entries: Iterable<KvEntry>,
  revision: number,
  withoutLocks: boolean,
): ExportSource {
  return async function* () {
    let page: KvEntry[] = [];
    let bytes = 0;
    for (const entry of entries) {
      if (withoutLocks && entry.isLock) continue;
      page.push(entry);
      bytes += entry.value.length;
      if (page.length < PAGE_KEYS && bytes < PAGE_BYTES) continue;
      yield { entries: page, more: true, revision };
      page = [];
      bytes = 0;
    }
    yield { entries: page, more: false, revision };
  };
}
