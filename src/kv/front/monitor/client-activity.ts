import type { Waiters } from "../../protocol/procedure-row.ts";

/** The counters of one connection. A call only adds to them, and `ClientTable` collects them every few seconds. */
export class ClientActivity {
  calls = 0;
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
  take(): Pick<ClientActivity, "calls" | "bytes" | "refusals"> {
    const { calls, bytes, refusals } = this;
    this.calls = 0;
    this.bytes = 0;
    this.refusals = 0;
    return { calls, bytes, refusals };
  }
}

/** Counts a refusal for the connection of a call. A call within the process has no `ClientBudget`, and is not counted. */
export function countRefusal(context: object): void {
  const { budget } = context as { readonly budget?: { readonly activity?: ClientActivity } };
  if (budget?.activity !== undefined) budget.activity.refusals += 1;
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
