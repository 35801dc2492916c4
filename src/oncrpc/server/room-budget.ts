import type { ConnectionBudget, Upload } from "../connection-budget.ts";
import type { Dispatcher } from "../dispatch/dispatcher.ts";
import { UPLOAD_BYTES } from "../policy.ts";
import type { HeldUpload, MessageKind, MessageRoom } from "./message-room.ts";
import type { UnreadReplies } from "./unread-replies.ts";

export interface RoomBudgetParts {
  readonly room: MessageRoom;
  readonly unread: Pick<UnreadReplies, "waiting">;
  readonly dispatcher: Pick<Dispatcher, "largestReplyTo">;
}

/** The toolkit's budget for a connection. Only large messages wait, and only for the server's `MessageRoom`. */
export class RoomBudget implements ConnectionBudget {
  private readonly parts: RoomBudgetParts;
  private readonly resume: () => void;
  /** Since when the next call has waited for room for its reply. */
  private replySinceMs: number | undefined;
  private upload: RoomUpload | undefined;

  constructor(parts: RoomBudgetParts, resume: () => void) {
    this.parts = parts;
    this.resume = resume;
  }

  /** The size of a reply is unknown until its handler has run, so the procedure's earlier replies stand in for it. */
  hasMemoryForCall(call: Uint8Array): boolean {
    const { room, unread, dispatcher } = this.parts;
    const bytes = room.hasRoomForAnyReply ? 0 : dispatcher.largestReplyTo(call);
    if (bytes === 0 || (!unread.waiting.isStartScheduled && room.hasRoomForReply(bytes))) {
      this.replySinceMs = undefined;
      return true;
    }
    this.replySinceMs ??= performance.now();
    if (!unread.waiting.has(this))
      unread.waiting.add(this, { hasRoom: () => room.hasRoomForReply(bytes), start: this.resume });
    return false;
  }

  beginUpload(): Upload {
    this.upload = new RoomUpload(this.parts.room, this.resume);
    return this.upload;
  }

  isWanted(kind: MessageKind): boolean {
    return this.parts.room.isWanted(kind);
  }

  sweep(nowMs: number): void {
    const { room } = this.parts;
    room.warnIfLate("replies", this.replySinceMs ?? nowMs, nowMs);
    room.warnIfLate("calls", this.upload?.waitingSinceMs ?? nowMs, nowMs);
  }

  closed(): void {
    this.parts.unread.waiting.delete(this);
  }
}

/** An upload asks for room only once it has sent its beginning. A silent peer therefore never waits. */
class RoomUpload implements Upload, HeldUpload {
  readonly reservedBytes = 0;
  heldBytes = 0;
  receivedBytes = 0;
  waitingSinceMs: number | undefined;
  readonly resume: () => void;
  private readonly room: MessageRoom;

  constructor(room: MessageRoom, resume: () => void) {
    // Room becomes free in the middle of other connections' work, so resume this connection afterwards.
    this.resume = () => queueMicrotask(resume);
    this.room = room;
  }

  get isCounted(): boolean {
    return this.heldBytes > 0;
  }

  get isBeyondLimit(): boolean {
    return this.room.finishing.has(this);
  }

  mayContinue(receivedBytes: number): boolean {
    const { room } = this;
    this.receivedBytes = receivedBytes;
    if (receivedBytes < UPLOAD_BYTES) return true;
    if (this.isCounted) room.hold(this);
    if (room.waitingUploads.has(this)) return false;
    if (room.mayGrow(this)) {
      room.hold(this);
      this.waitingSinceMs = undefined;
      return true;
    }
    this.waitingSinceMs ??= performance.now();
    room.waitingUploads.add(this, this);
    return false;
  }

  end(): void {
    this.waitingSinceMs = undefined;
    this.room.release(this);
  }
}
