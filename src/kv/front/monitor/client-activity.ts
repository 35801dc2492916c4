import type { Waiters } from "../../protocol/procedure-row.ts";

/** The counters of one connection. A call only adds to them, and `ClientTable` collects them every few seconds. */
export class ClientActivity {
  /** The calls that have arrived. Each of them later counts as served or as refused, unless its caller leaves. */
  calls = 0;
  served = 0;
  bytes = 0;
  refusals = 0;
  watches = 0;
  lockWaiters = 0;

  /** Counts a waiting call until the returned function is called, which must happen exactly once. */
  beginWait({ watches = 0, lockWaiters = 0 }: Waiters): () => void {
    this.watches += watches;
    this.lockWaiters += lockWaiters;
    return () => {
      this.watches -= watches;
      this.lockWaiters -= lockWaiters;
    };
  }

  /** Returns the counts since the last call of this method. */
  take(): Pick<ClientActivity, "calls" | "served" | "bytes" | "refusals"> {
    const { calls, served, bytes, refusals } = this;
    this.calls = 0;
    this.served = 0;
    this.bytes = 0;
    this.refusals = 0;
    return { calls, served, bytes, refusals };
  }
}

/** Returns the counters of a call's connection. A call within the process has no `ClientBudget`, and is not counted. */
function activityOf(context: object): ClientActivity | undefined {
  return (context as { readonly budget?: { readonly activity?: ClientActivity } }).budget?.activity;
}

export function countServed(context: object): void {
  const activity = activityOf(context);
  if (activity !== undefined) activity.served += 1;
}

export function countRefusal(context: object): void {
  const activity = activityOf(context);
  if (activity !== undefined) activity.refusals += 1;
}

/** The counters of an HTTP connection, whose socket counts the bytes. */
export class HttpActivity extends ClientActivity {
  private readonly socket: { readonly bytesRead: number; readonly bytesWritten: number };
  private takenBytes = 0;

  constructor(socket: HttpActivity["socket"]) {
    super();
    this.socket = socket;
  }

  override take(): ReturnType<ClientActivity["take"]> {
    // The socket's count includes buffered output, which a closed socket discards.
    this.bytes = Math.max(0, this.socket.bytesRead + this.socket.bytesWritten - this.takenBytes);
    this.takenBytes += this.bytes;
    return super.take();
  }
}
