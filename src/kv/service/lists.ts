import { LateResult, type Reply } from "../../oncrpc/late-result.ts";
import {
  KV_RANGE_MAX,
  type KvListArgs,
  type KvListOk,
  type KvListRes,
  KvListWhat,
  KvStatus,
} from "../gen/kv.ts";
import type { KvHandlers } from "../handlers.ts";
import type { ListQuery } from "../model/list-query.ts";
import { refusal } from "../refusal.ts";
import type { ListSearch } from "../store/list-search.ts";
import { answerHeader } from "./answer-header.ts";
import { type PairAnswerParts, revisionFor, unreadable } from "./pairs.ts";

type Result = KvListRes["result"];

const TOO_LONG = "the keys could not be looked at in time; try again a little later";
const NOTHING: Pick<KvListOk, "pairs" | "keys" | "next"> = { pairs: [], keys: [], next: new Uint8Array(0) };

/** Reads by level, backwards, without values, and counts. */
export function listAnswers(parts: PairAnswerParts): Pick<KvHandlers, "list"> {
  const answer = (result: Result): KvListRes => ({ header: answerHeader(parts), result });
  return {
    list: (args) => {
      if (args.revision === 0 && isQuickNow(args)) return new LateResult(() => answer(listNow(parts, args)));
      return listInSteps(parts, args, answer);
    },
  };
}

/**
 * At the current revision, listing keys costs in proportion to the answer, and a full count almost nothing.
 */
function isQuickNow({ what, limit }: KvListArgs): boolean {
  if (what === KvListWhat.KV_LIST_COUNT) return limit === 0;
  return what !== KvListWhat.KV_LIST_LEVELS;
}

function listNow(parts: PairAnswerParts, args: KvListArgs): Result {
  const { revision, store } = parts.machine;
  const query = queryOf(args, revision);
  if (query.isCount) {
    const obstacle = unreadable(parts.machine, 0, KvStatus.KV_COMPACTED);
    if (obstacle !== undefined) return obstacle;
    return { status: KvStatus.KV_OK, ok: { ...NOTHING, count: store.count(query), revision } };
  }
  const search = store.search(query);
  search.advance(Number.POSITIVE_INFINITY);
  return readList(parts, args, search);
}

async function listInSteps(
  parts: PairAnswerParts,
  args: KvListArgs,
  answer: (result: Result) => KvListRes,
): Promise<Reply<KvListRes>> {
  const { machine, searches } = parts;
  const obstacle = unreadable(machine, args.revision, KvStatus.KV_COMPACTED);
  if (obstacle !== undefined) return answer(obstacle);
  const search = machine.store.search(queryOf(args, revisionFor(machine, args.revision)));
  // A search that takes too long is answered with what it has found. The caller goes on from there.
  if (!(await searches.complete(search)) && !search.hasBegun)
    return answer(refusal(KvStatus.KV_BUSY, TOO_LONG));
  return new LateResult(() => answer(readList(parts, args, search)));
}

function queryOf(args: KvListArgs, revision: number): ListQuery {
  const { span, what, backwards, separator, limit, from } = args;
  const isCount = what === KvListWhat.KV_LIST_COUNT;
  const most = isCount ? Number.POSITIVE_INFINITY : KV_RANGE_MAX;
  return {
    ...span,
    from,
    isBackwards: backwards,
    isCount,
    revision,
    separator: what === KvListWhat.KV_LIST_LEVELS ? separator : undefined,
    limit: limit === 0 ? most : Math.min(limit, most),
  };
}

function readList({ machine, limits }: PairAnswerParts, { what }: KvListArgs, search: ListSearch): Result {
  const { revision, count } = search;
  // History may have been compacted while the keys were looked for.
  const obstacle = unreadable(machine, revision, KvStatus.KV_COMPACTED);
  if (obstacle !== undefined) return obstacle;
  const answered = (found: Partial<KvListOk>, next: Uint8Array = NOTHING.next): Result => ({
    status: KvStatus.KV_OK,
    ok: { ...NOTHING, count, revision, ...found, next },
  });
  if (what === KvListWhat.KV_LIST_COUNT) return answered({}, search.next);
  if (what === KvListWhat.KV_LIST_PAIRS) {
    const { items: pairs, next } = search.pairs(limits.rangeBytes);
    return answered({ pairs, count: pairs.length }, next);
  }
  const { items: keys, next } = search.keys(limits.rangeBytes);
  return answered({ keys, count: keys.length }, next);
}
