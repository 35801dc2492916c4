import { Duplex, type Readable, type Writable } from "node:stream";

/** Node.js accepts a pair of its own streams in `Duplex.from`, but its type declarations list only a pair of web streams. */
export function joinStreams(readable: Readable, writable: Writable): Duplex {
  return Duplex.from({ readable, writable } as never);
}
