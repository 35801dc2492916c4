import type { FileHandle } from "node:fs/promises";
import { logFor } from "../../../../base/debug-log.ts";
import { errnoOf } from "../../../../base/system-error.ts";
import { COLD_THREADS_MAX, LOG_THREADS } from "../../policy.ts";
import { StoreUnreadableError } from "../format/errors.ts";
import type { DiskTurn, RecordLoader, SpanToLoad } from "../format/record-loader.ts";
import { ColdMode } from "./cold-mode.ts";
import { PageReader } from "./page-reader.ts";
import { TreeWalk } from "./tree-walk.ts";

const debug = logFor("kv:loader");

/** How long a branch that has been read is assumed to stay in the page cache. */
const BRANCH_KEPT_MS = 250;
/** A walk that fails is repeated, because commits may have reused the pages on its way. */
const WALKS_MAX = 3;

/** Loads parts of an LMDB file into the page cache, through a file descriptor of its own. */
export class LmdbLoader implements RecordLoader {
  readonly mode: ColdMode = new ColdMode();
  readonly concurrency: number = spareThreads();
  isClosed = false;
  private readonly path: string;
  private pageBytes: number;
  private readonly onRead: (read: Promise<unknown>) => void;
  private file: FileHandle;
  private reader: PageReader | undefined;
  private readerUntilMs = 0;

  /** @param onRead called when a disk read starts, with a promise that settles when it has ended */
  constructor(path: string, file: FileHandle, pageBytes: number, onRead: (read: Promise<unknown>) => void) {
    this.path = path;
    this.file = file;
    this.pageBytes = pageBytes;
    this.onRead = onRead;
  }

  get isCold(): boolean {
    return this.mode.isOn && !this.isClosed;
  }

  loadRecords(revisions: readonly number[], turn: DiskTurn): Promise<void> {
    return this.walk(turn, (walk) => walk.loadRecords(revisions));
  }

  async loadSpan(span: SpanToLoad, turn: DiskTurn): Promise<number> {
    return (await this.walk(turn, (walk) => walk.loadSpan(span))) ?? span.last;
  }

  async loadForRemoval(revisions: readonly number[], limitBytes: number, turn: DiskTurn): Promise<number> {
    return (await this.walk(turn, (walk) => walk.loadForRemoval(revisions, limitBytes))) ?? revisions.length;
  }

  loadStateItems(turn: DiskTurn): Promise<void> {
    return this.walk(turn, (walk) => walk.loadStateItems());
  }

  /** Call it after each commit, which gives the trees new roots. */
  forgetPages(): void {
    this.reader = undefined;
  }

  /** Continues with the file of another loader, and returns the previous file, which the caller closes. */
  takeFileOf(other: LmdbLoader): FileHandle {
    const previous = this.file;
    this.file = other.file;
    this.pageBytes = other.pageBytes;
    this.forgetPages();
    return previous;
  }

  close(): Promise<void> {
    this.isClosed = true;
    return this.file.close();
  }

  /** Returns undefined if the walk keeps meeting pages that make no sense. LMDB then reads the pages itself. */
  private async walk<Result>(
    turn: DiskTurn,
    load: (walk: TreeWalk) => Promise<Result>,
  ): Promise<Result | undefined> {
    for (let walks = 0; walks < WALKS_MAX && !this.isClosed; walks++) {
      try {
        return await load(new TreeWalk(this.currentReader, turn));
      } catch (error) {
        if (isReadFailure(error) && !this.isClosed)
          throw new StoreUnreadableError(this.path, errnoOf(error)!, error);
        debug("pages could not be loaded: %O", error);
        this.forgetPages();
      }
    }
    return undefined;
  }

  private readonly currentReader = (): PageReader => {
    const nowMs = this.mode.nowMs();
    if (this.reader === undefined || nowMs >= this.readerUntilMs) {
      this.reader = new PageReader(this.readFile, this.pageBytes);
      this.readerUntilMs = nowMs + BRANCH_KEPT_MS;
    }
    return this.reader;
  };

  private readonly readFile = (target: Buffer, position: number): Promise<unknown> => {
    const read = this.file.read(target, 0, target.length, position);
    this.onRead(read);
    this.mode.noteLoad();
    return read;
  };
}

/** Whether the system has failed a read. It reports EINVAL for the absurd position that a reused page can lead to. */
function isReadFailure(error: unknown): boolean {
  return error instanceof Error && "syscall" in error && errnoOf(error) !== "EINVAL";
}

/** Returns the number of threads in libuv's pool that loads may use. `bin/kv_server` sets the size of the pool. */
function spareThreads(): number {
  const poolThreads = Number.parseInt(process.env["UV_THREADPOOL_SIZE"] ?? "", 10) || LOG_THREADS;
  return Math.max(1, Math.min(COLD_THREADS_MAX, poolThreads - LOG_THREADS));
}
