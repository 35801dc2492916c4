import type { IncomingHttpHeaders } from "node:http";
import { KV_BRANCHES_MAX, type KvCheck, KvField, KvRelation } from "../../gen/kv.ts";
import { invalid, Problem } from "./problem.ts";

/* If-Match and If-None-Match (RFC 9110 §13.1). The entity tag of a key is the revision of its last change. */

type Tags = "*" | readonly string[] | undefined;

const NONE = new Uint8Array(0);

export function etagOf(tag: number | string): string {
  return `"${tag}"`;
}

export function preconditionFailed(): Problem {
  return new Problem("CONFLICT", "the If-Match or If-None-Match condition failed; nothing was changed", {
    status: 412,
  });
}

/**
 * Rejects conditional headers on a route without entity tags. A read may have If-None-Match, because ignoring it only
 * sends the whole response.
 * @throws Problem
 */
export function rejectPreconditions(headers: IncomingHttpHeaders, isSafe: boolean): void {
  if (headers["if-match"] === undefined && (isSafe || headers["if-none-match"] === undefined)) return;
  throw invalid(
    'If-Match and If-None-Match apply only to a single key or a document; in a transaction, use "if"',
  );
}

export class Preconditions {
  private readonly match: Tags;
  private readonly noneMatch: Tags;

  /** @throws Problem if a header is malformed */
  constructor(headers: IncomingHttpHeaders) {
    this.match = tagsOf(headers["if-match"], false);
    this.noneMatch = tagsOf(headers["if-none-match"], true);
  }

  get areNone(): boolean {
    return this.match === undefined && this.noneMatch === undefined;
  }

  /** Whether a read should return 304 Not Modified. Throws `Problem` if If-Match fails. */
  isNotModified(tag: number | string, exists: boolean = true): boolean {
    const has = (tags: NonNullable<Tags>): boolean => (tags === "*" ? exists : tags.includes(String(tag)));
    if (this.match !== undefined && !has(this.match)) throw preconditionFailed();
    return this.noneMatch !== undefined && has(this.noneMatch);
  }

  /** @throws Problem unless a write may replace what has this tag */
  require(tag: number | string, exists: boolean): void {
    if (this.isNotModified(tag, exists)) throw preconditionFailed();
  }

  /**
   * Converts the preconditions to transaction checks, with one list for each alternative that satisfies them.
   * @throws Problem if they can never hold
   */
  checks(key: Uint8Array): KvCheck[][] {
    const match = revisionsIn(this.match);
    const noneMatch = revisionsIn(this.noneMatch) ?? [];
    const check = (relation: KvRelation, number: number): KvCheck => ({
      field: KvField.KV_MOD_REVISION,
      relation,
      key,
      end: NONE,
      number,
      value: NONE,
    });
    const { KV_EQUAL, KV_NOT_EQUAL } = KvRelation;
    const others =
      noneMatch === "*" ? [check(KV_EQUAL, 0)] : noneMatch.map((tag) => check(KV_NOT_EQUAL, tag));
    if (match === undefined) return [others];
    if (match === "*") return [[check(KV_NOT_EQUAL, 0), ...others]];
    if (match.length === 0) throw preconditionFailed();
    return match.map((tag) => [check(KV_EQUAL, tag), ...others]);
  }
}

/** Drops the tags that are not revisions. */
function revisionsIn(tags: Tags): "*" | number[] | undefined {
  if (tags === undefined || tags === "*") return tags;
  return tags
    .filter((tag) => /^[1-9]\d{0,15}$/.test(tag))
    .map(Number)
    .filter(Number.isSafeInteger);
}

/** Parses entity tags. Quotes are optional, because shells remove them. */
function tagsOf(header: string | undefined, takesWeak: boolean): Tags {
  if (header === undefined || header === "*") return header;
  const tags = header.split(",");
  if (tags.length > KV_BRANCHES_MAX)
    throw invalid(`If-Match and If-None-Match accept at most ${KV_BRANCHES_MAX} revisions`);
  return tags.flatMap((tag) => {
    const [, weak, quoted, bare] = /^(W\/)?(?:"([^"]*)"|(\d+(?:-\d+)?))$/.exec(tag.trim()) ?? [];
    const text = quoted ?? bare;
    if (text === undefined)
      throw invalid('If-Match and If-None-Match must be * or quoted revisions, such as "12"');
    return takesWeak || !weak ? text : [];
  });
}
