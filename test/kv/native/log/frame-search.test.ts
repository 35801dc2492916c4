import { test } from "uvu";
import * as assert from "uvu/assert";
import { checksumSeed, type SegmentHeader } from "../../../../src/kv/native/log/format.ts";
import { FrameBuilder } from "../../../../src/kv/native/log/frame-builder.ts";
import {
  couldMisleadRecovery,
  findLaterFrame,
  SEARCH_PIECE_BYTES,
} from "../../../../src/kv/native/log/frame-search.ts";
import { type Entry, EntryKind, EntryRun, type HardState } from "../../../../src/raft/index.ts";
import { XdrWriter } from "../../../../src/xdr/index.ts";
import { entries, entry, hardState, simulatedDisk } from "./log-harness.ts";

const TERM = Date.UTC(2030, 0);
const HEADER: SegmentHeader = {
  logId: 7,
  segment: 3,
  sequence: 100,
  prevIndex: 60,
  prevTerm: TERM,
  hardState: hardState(TERM, 1, 49),
  beginsAnew: false,
  fileBytes: SEARCH_PIECE_BYTES + 4096,
  isFollowed: false,
};

/** Returns a frame that begins with the first entry that is not committed. */
function frameOf(sequence: number, content: Entry[] = [], state: HardState | null = null): Uint8Array {
  const builder = new FrameBuilder(new XdrWriter(), sequence, 50, TERM, 0, false);
  if (content.length > 0) builder.add(EntryRun.of(content), HEADER.fileBytes);
  return builder.finish(state, checksumSeed(HEADER.logId));
}

function fileWith(frame: Uint8Array, at: number, filling: number = 1): Buffer {
  const bytes = Buffer.alloc(HEADER.fileBytes, filling);
  bytes.set(frame, at);
  return bytes;
}

async function misleads(bytes: Buffer): Promise<boolean> {
  const disk = simulatedDisk();
  disk.overwrite("file", bytes);
  return couldMisleadRecovery(await disk.mount().open("file"), bytes.length, HEADER);
}

/** Returns how many bytes a search without a result compares or checksums. */
function costOfSearch(segment: Buffer): number {
  let viewedBytes = 0;
  const { subarray } = segment;
  segment.subarray = (from = 0, to = segment.length) => {
    viewedBytes += to - from;
    return subarray.call(segment, from, to);
  };
  assert.is(findLaterFrame(segment, HEADER, 0, HEADER.sequence), undefined);
  return viewedBytes;
}

test("both searches find every kind of frame, also at the ends of a file", async () => {
  const singles = Object.values(EntryKind).map((kind) => [{ ...entry(50, TERM, ""), kind }]);
  const frames = [[], entries(50, 53, TERM + 1), ...singles].flatMap((content) =>
    [null, hardState(TERM + 1)].map((state) => frameOf(100, content, state)),
  );
  for (const frame of frames) {
    for (const at of [0, HEADER.fileBytes - frame.length]) {
      for (const bytes of [fileWith(frame, at, 0), fileWith(frame, at, 1)]) {
        assert.is(findLaterFrame(bytes, HEADER, 0, 100), at);
        assert.ok(await misleads(bytes));
      }
    }
  }
});

test("a frame is found where two pieces of a file meet", async () => {
  const frame = frameOf(100, entries(50, 50, TERM));
  for (let at = SEARCH_PIECE_BYTES - frame.length; at <= SEARCH_PIECE_BYTES; at += 4)
    assert.ok(await misleads(fileWith(frame, at)), `at ${at}`);
});

test("a file is searched for every sequence number that the next segment can have, but not for old ones", async () => {
  const framesPerSegment = Math.floor(HEADER.fileBytes / frameOf(1).length);
  assert.ok(await misleads(fileWith(frameOf(100 + 2 * framesPerSegment), 0)));
  assert.not.ok(await misleads(fileWith(frameOf(99), 0)));
});

test("arrays of small integers cost no checksums, and do not prevent reuse", async () => {
  const segment = Buffer.alloc(HEADER.fileBytes);
  for (let at = 0; at < segment.length; at += 8) segment.writeUInt32BE(at % 10_000, at + 4);
  assert.not.ok(await misleads(segment));
  assert.ok(costOfSearch(segment) < segment.length / 10);
});

test("bytes that look like the beginnings of long frames do not make the search quadratic", () => {
  const segment = Buffer.alloc(HEADER.fileBytes, 1);
  const beginning = frameOf(100, [entry(50, TERM, "x".repeat(segment.length / 4))]).subarray(0, 64);
  segment.fill(beginning, 0, segment.length / 2);
  const cost = costOfSearch(segment);
  assert.ok(cost > segment.length && cost < 100 * segment.length, `${cost} bytes`);
});

test.run();
