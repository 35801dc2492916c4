/**
 * Knows the streams over sockets that the runtime has opened itself. No program can hold their received chunks or
 * written bytes, so the runtime may free those. A stream that a program supplies or wraps is never among them.
 */

import type { ByteStream } from "./byte-stream.ts";

const ownStreams = new WeakSet<ByteStream>();

export function markOwn<Stream extends ByteStream>(stream: Stream): Stream {
  ownStreams.add(stream);
  return stream;
}

export function isOwn(stream: ByteStream): boolean {
  return ownStreams.has(stream);
}
