import { EncodedResult, type LateResult } from "../../../oncrpc/late-result.ts";
import { XdrWriter } from "../../../xdr/index.ts";
import {
  KvConsistency,
  type KvHeader,
  type KvSnapshotOpenRes,
  type KvSnapshotReadArgs,
  type KvSnapshotReadRes,
  KvStatus,
} from "../../gen/kv.ts";
import type { KvHandlers } from "../../protocol/handlers.ts";
import { refusal } from "../../protocol/refusal.ts";
import { type EncodedPiece, pieceResponseCodec } from "../../record-format/snapshot-piece.ts";
import { BACKGROUND } from "../store/cold/disk-queue.ts";
import { answerHeader } from "./answer-header.ts";
import type { HandlerContext } from "./context.ts";

const NOT_OPEN = refusal(KvStatus.KV_NOT_FOUND, "no such snapshot is open");
const HISTORY_NOT_REQUESTED = refusal(
  KvStatus.KV_INVALID,
  "this store has compacted history; call KV_SNAPSHOT_HISTORY before reading its snapshot",
);

/** Room for the fields of a response other than its items. */
const FIXED_FIELDS_BYTES = 128;

type ReadResponse = KvSnapshotReadRes | EncodedResult;

/** Returns the handlers with which a client downloads a snapshot of the whole store, piece by piece. */
export function snapshotAnswers(
  parts: HandlerContext,
): Pick<KvHandlers, "snapshotOpen" | "snapshotRead" | "snapshotHistory"> {
  const { machine, snapshots } = parts;
  const read = (args: KvSnapshotReadArgs): ReadResponse => {
    const ok = snapshots.read(args);
    if (ok === "unexplained") return { header: answerHeader(parts), result: HISTORY_NOT_REQUESTED };
    if (ok === null) return { header: answerHeader(parts), result: NOT_OPEN };
    return encodePiece(answerHeader(parts), ok);
  };
  return {
    snapshotOpen: async ({ revision, consistency }): Promise<KvSnapshotOpenRes> => {
      // Return a retryable status: another server has the revision, or this one soon will.
      if (revision > machine.revision) {
        const message = `this server has only reached revision ${machine.revision}`;
        return { header: answerHeader(parts), result: refusal(KvStatus.KV_BUSY, message) };
      }
      const opened = await snapshots.openNow(consistency === KvConsistency.KV_SERIALIZABLE);
      const result = "status" in opened ? opened : ({ status: KvStatus.KV_OK, ok: opened } as const);
      return { header: answerHeader(parts), result };
    },
    snapshotHistory: ({ id }) => {
      const ok = snapshots.history(id);
      return { header: answerHeader(parts), result: ok === null ? NOT_OPEN : { status: KvStatus.KV_OK, ok } };
    },
    snapshotRead: (args, context) => {
      // The last piece closes the snapshot, so it cannot be read again if its response has to wait for room.
      let last: ReadResponse | undefined;
      const piece = (from: KvSnapshotReadArgs): ReadResponse => {
        const response = last ?? read(from);
        if (!snapshots.isOpen(from.id)) last = response;
        return response;
      };
      const answer = (from: KvSnapshotReadArgs): LateResult<KvSnapshotReadRes> =>
        parts.late.answer(context, () => piece(from), { diskReader: BACKGROUND });
      return snapshots.seek(args)?.then(answer) ?? answer(args);
    },
  };
}

function encodePiece(header: KvHeader, ok: EncodedPiece): EncodedResult {
  const writer = new XdrWriter(FIXED_FIELDS_BYTES + ok.sessions.bytes.length + ok.records.bytes.length);
  pieceResponseCodec.encode(writer, { header, result: { status: KvStatus.KV_OK, ok } });
  return new EncodedResult(writer.view());
}
