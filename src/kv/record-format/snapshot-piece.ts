import type { Procedure } from "../../oncrpc/procedure.ts";
import type { Codec, XdrReader, XdrWriter } from "../../xdr/index.ts";
import {
  KV_ITEMS_MAX,
  KV_SNAPSHOT_READ,
  KV_TEXT_MAX,
  type KvHeader,
  type KvSnapshotReadArgs,
  KvStatus,
  kvHeaderCodec,
  kvStatusCodec,
} from "../gen/kv.ts";
import { ItemRun, LENGTH_BYTES } from "./item-run.ts";

/** A kv_snapshot_read_ok (`idl/kv.x`) whose items stay encoded. */
export interface EncodedPiece {
  readonly sessions: ItemRun;
  readonly records: ItemRun;
}

/** A kv_snapshot_read_res whose items stay encoded. */
export interface PieceResponse {
  readonly header: KvHeader;
  readonly result:
    | { readonly status: typeof KvStatus.KV_OK; readonly ok: EncodedPiece }
    | { readonly status: Exclude<KvStatus, typeof KvStatus.KV_OK>; readonly message: string };
}

const MESSAGE_FIELD = "kv_snapshot_read_result.message";

/**
 * Encodes the same bytes as the generated codec of kv_snapshot_read_res. Its arrays have the layout of a backup file, so
 * each is copied as a whole.
 */
export const pieceResponseCodec: Codec<PieceResponse> = {
  encode(writer, { header, result }) {
    kvHeaderCodec.encode(writer, header);
    kvStatusCodec.encode(writer, result.status);
    if (result.status !== KvStatus.KV_OK) {
      writer.string(result.message, KV_TEXT_MAX, MESSAGE_FIELD);
      return;
    }
    writeRun(writer, result.ok.sessions);
    writeRun(writer, result.ok.records);
  },
  decode(reader) {
    const header = kvHeaderCodec.decode(reader);
    const status = kvStatusCodec.decode(reader);
    if (status !== KvStatus.KV_OK)
      return { header, result: { status, message: reader.string(KV_TEXT_MAX, MESSAGE_FIELD) } };
    const sessions = readRun(reader, "kv_snapshot_read_ok.sessions");
    const records = readRun(reader, "kv_snapshot_read_ok.records");
    return { header, result: { status, ok: { sessions, records } } };
  },
};

/** KV_SNAPSHOT_READ, for a client that keeps the items encoded. */
export const READ_PIECE: Procedure<KvSnapshotReadArgs, PieceResponse> = {
  ...KV_SNAPSHOT_READ,
  result: pieceResponseCodec,
};

function writeRun(writer: XdrWriter, run: ItemRun): void {
  writer.uint32(run.count);
  writer.encoded(run.bytes);
}

function readRun(reader: XdrReader, field: string): ItemRun {
  return ItemRun.read(reader, reader.arrayLength(KV_ITEMS_MAX, LENGTH_BYTES, field), field);
}
