import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import {
  checksumSeed,
  decodeHeader,
  frameAt,
  HEADER_BYTES,
  segmentNumber,
} from "../../src/kv/native/log/format.ts";
import type { RealServer } from "./real-server.ts";

/** A segment of a server's log, as it lies on the disk. */
export interface LogSegment {
  readonly path: string;
  /** Where each frame begins. */
  readonly records: readonly number[];
  /** Behind the last frame. */
  readonly usedBytes: number;
}

export function logDirectory(server: RealServer): string {
  return join(server.dataDir, "log");
}

/** The segments of a server that has ended, oldest first. */
export function readSegments(server: RealServer): LogSegment[] {
  const directory = logDirectory(server);
  const names = readdirSync(directory).filter((name) => segmentNumber(name) !== undefined);
  return names.sort().map((name) => readSegment(join(directory, name)));
}

export function readSegment(path: string): LogSegment {
  const bytes = readFileSync(path);
  const seed = checksumSeed(decodeHeader(bytes, path, segmentNumber(basename(path))!).logId);
  const records: number[] = [];
  let at = HEADER_BYTES;
  for (let frame = frameAt(bytes, at, seed); frame !== undefined; frame = frameAt(bytes, at, seed)) {
    records.push(at);
    at = frame.end;
  }
  return { path, records, usedBytes: at };
}
