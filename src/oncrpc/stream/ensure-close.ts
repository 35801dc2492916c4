import { type Duplex, finished } from "node:stream";

/**
 * Ensures that a stream emits "close" when it is over. Streams that are made with `autoDestroy: false` or
 * `emitClose: false` do not do so by themselves when both sides have ended, or after an error, or when they are
 * destroyed.
 */
export function ensureClose(duplex: Duplex): void {
  let hasClosed = false;
  duplex.once("close", () => {
    hasClosed = true;
  });
  finished(duplex, () => duplex.destroy());
  const destroy = duplex._destroy;
  duplex._destroy = (error, done) => {
    destroy.call(duplex, error, (failure) => {
      done(failure);
      // Wait until the stream has had the chance to emit its own "error" and "close" events.
      setImmediate(() => {
        if (!hasClosed) duplex.emit("close");
      });
    });
  };
}
