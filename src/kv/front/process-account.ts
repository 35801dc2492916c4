/** Connects a server's memory account to its process: to the kernel's limit, and to the measured use. */
import { type MemoryLimit, type MemoryLimitReader, memoryLimit } from "../../base/memory-limit.ts";
import { ownBytes } from "../../base/process-memory.ts";
import { MemoryAccount } from "../platform/memory-account.ts";
import { type Engine, memoryPlan } from "../platform/memory-plan.ts";

/** The account for all memory that the kernel lets this process use. */
export class ProcessAccount extends MemoryAccount {
  limit: MemoryLimit;
  private readonly engine: Engine;
  private readonly reader: MemoryLimitReader;

  constructor(engine: Engine, reader: MemoryLimitReader = memoryLimit, measure: () => number = ownBytes) {
    const limit = reader.read();
    super(memoryPlan(limit.bytes, engine), measure, () => reader.socketBytes());
    this.limit = limit;
    this.engine = engine;
    this.reader = reader;
  }

  /** Reads the limit again, and returns whether its size has changed. */
  followLimit(): boolean {
    this.limit = this.reader.read();
    if (this.limit.bytes === this.plan.totalBytes) return false;
    this.replan(memoryPlan(this.limit.bytes, this.engine));
    return true;
  }
}
