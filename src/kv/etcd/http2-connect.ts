import { type ClientHttp2Session, connect } from "node:http2";
import type { Duplex } from "node:stream";
import { realRandom } from "../front/real-ports.ts";
import { shortenedAtRandom } from "../platform/jitter.ts";
import type { Clock } from "../platform/ports.ts";
import { FRESH_CONNECTION_JITTER, FRESH_CONNECTION_MS } from "./policy.ts";

/** The flow control window: the most data that etcd sends on a stream before the gateway reads it. */
export const WINDOW_BYTES: number = 4 << 20;

export interface Http2Connection {
  readonly session: ClientHttp2Session;
  readonly socket: Duplex;
}

export interface Http2ConnectEvents {
  /** Takes over the connection on which the server's settings have arrived first. */
  onReady(connection: Http2Connection): void;
  /** The first connection has failed, and there is an error unless it was just closed. Must cancel the attempt. */
  onFailure(error?: Error): void;
}

/**
 * Opens an HTTP/2 connection. While that is silent, one fresh connection at a time is tried beside it: the server may be
 * slow, or a load balancer may have picked a member that hangs.
 * @returns a function that cancels the attempt, unless it has succeeded
 */
export function connectHttp2(
  url: string,
  dial: () => Duplex,
  clock: Clock,
  events: Http2ConnectEvents,
): () => void {
  const pending = new Set<Http2Connection>();
  let cancelTimer = (): void => {};
  const drop = (connection: Http2Connection): void => {
    if (pending.delete(connection)) destroy(connection);
  };
  const cancel = (): void => {
    cancelTimer();
    for (const connection of pending) drop(connection);
  };
  const open = (): Http2Connection => {
    const connection = sessionOver(url, dial());
    pending.add(connection);
    connection.session.on("error", () => {});
    connection.session.once("remoteSettings", () => {
      if (!pending.delete(connection)) return;
      cancel();
      events.onReady(connection);
    });
    return connection;
  };
  const replaceLater = (fresh?: Http2Connection): void => {
    cancelTimer = clock.after(
      FRESH_CONNECTION_MS * shortenedAtRandom(realRandom, FRESH_CONNECTION_JITTER),
      () => {
        if (fresh !== undefined) drop(fresh);
        replaceLater(open());
      },
    );
  };
  const first = open();
  for (const event of ["error", "close"])
    first.session.on(event, (error?: Error) => pending.has(first) && events.onFailure(error));
  replaceLater();
  return cancel;
}

export function destroy({ session, socket }: Http2Connection): void {
  session.destroy();
  socket.destroy();
}

function sessionOver(url: string, socket: Duplex): Http2Connection {
  const session = connect(url, {
    createConnection: () => socket,
    settings: { initialWindowSize: WINDOW_BYTES, enablePush: false },
    // The gateway limits its calls in flight. Node's own limit, in megabytes, would fail them at random.
    maxSessionMemory: 1 << 20,
  });
  return { session, socket };
}
