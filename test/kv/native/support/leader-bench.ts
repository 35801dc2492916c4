import {
  KV_CHANGE_SETTINGS,
  KV_DELETE,
  KV_PUT,
  type KvSetting,
  KvWhen,
  kvChangeSettingsArgsCodec,
  kvDeleteArgsCodec,
  kvPutArgsCodec,
} from "../../../../src/kv/gen/kv.ts";
import { Housekeeper } from "../../../../src/kv/native/node/background/housekeeper.ts";
import { LogTime } from "../../../../src/kv/native/node/log-time.ts";
import type { WriteAnswer } from "../../../../src/kv/native/node/write-queue.ts";
import { encodeCommand, stampCommand } from "../../../../src/kv/native/state/command.ts";
import { openStateMachine } from "../../../../src/kv/native/state/open-state-machine.ts";
import type { StateMachine } from "../../../../src/kv/native/state/state-machine.ts";
import { FEATURE_LEVEL, STAMP_LEVEL } from "../../../../src/kv/protocol/feature-level.ts";
import type { KvCall } from "../../../../src/kv/protocol/procedures.ts";
import { EntryKind } from "../../../../src/raft/index.ts";
import { encodeXdr, uint32Codec } from "../../../../src/xdr/index.ts";
import { applyEntry } from "../../../support/entries.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";
import { ProcessClock, SimulatedClock } from "../../../support/simulated/clock.ts";
import { withoutStamp } from "../../../support/unstamped-command.ts";

const NO_SESSION = { session: new Uint8Array(8), sequence: 0, condition: { when: KvWhen.KV_ALWAYS } };

/** A leader whose entries are committed at once, and whose clock and disk are in the hands of the test. */
export class LeaderBench {
  readonly clock: SimulatedClock = new SimulatedClock();
  readonly machine: StateMachine = openStateMachine(new MemoryRecordStore());
  /** What the housekeeper put into the log, by the numbers of the procedures. */
  readonly written: number[] = [];
  readonly memory: { isFull: boolean } = { isFull: false };
  housekeeper!: Housekeeper;
  private logTime!: LogTime;

  /** @param level  the feature level, which is lower only in the log of an earlier release */
  constructor(level: number = FEATURE_LEVEL) {
    if (level > 1) this.raiseLevel(level);
    this.elect();
  }

  /** The next leader: it knows what is in the log and nothing else. */
  elect(): void {
    const clock = new ProcessClock(this.clock, 0);
    const { machine } = this;
    this.apply(EntryKind.NOOP, new Uint8Array(0));
    this.logTime = new LogTime(clock, Number.POSITIVE_INFINITY);
    this.logTime.lead(machine);
    this.logTime.follow(machine, 1);
    this.housekeeper = new Housekeeper({
      onEvent: () => {},
      raft: { term: 1, role: "leader" },
      stamper: { isCorrectionDue: false },
      needsMemory: () => this.memory.isFull,
      machine,
      writes: {
        submitFor: (reply, procedure, argBytes) => {
          this.written.push(procedure.proc);
          return Promise.resolve(reply(this.submit(procedure, argBytes)));
        },
        submit: (procedure, argBytes) => {
          this.written.push(procedure.proc);
          return Promise.resolve(this.submit(procedure, argBytes));
        },
      },
      logTime: this.logTime,
      clock,
    });
  }

  raiseLevel(level: number): void {
    this.apply(EntryKind.LEVEL, encodeXdr(uint32Codec, level));
  }

  put(key: string, valueBytes: number = 1): void {
    const args = { ...NO_SESSION, key: Buffer.from(key), value: new Uint8Array(valueBytes) };
    this.submit(KV_PUT, encodeXdr(kvPutArgsCodec, args));
  }

  delete(key: string): void {
    this.submit(KV_DELETE, encodeXdr(kvDeleteArgsCodec, { ...NO_SESSION, key: Buffer.from(key) }));
  }

  set(...changes: readonly KvSetting[]): void {
    this.submit(
      KV_CHANGE_SETTINGS,
      encodeXdr(kvChangeSettingsArgsCodec, { session: new Uint8Array(8), sequence: 0, changes }),
    );
  }

  /** Lets time pass in steps, with a look after each. */
  async pass(durationMs: number, stepMs: number = durationMs): Promise<void> {
    for (let passed = 0; passed < durationMs; passed += stepMs) {
      await this.clock.advance(stepMs);
      this.housekeeper.poll();
      await Promise.resolve();
    }
  }

  /** Makes a checkpoint, and removes from the disk what nobody can read any more. */
  async tidyUp(): Promise<void> {
    const { machine } = this;
    const { appliedIndex, appliedTerm, logTimeMs, store } = machine;
    await store.checkpoint(
      { logId: 1, appliedIndex, appliedTerm, logTimeMs },
      machine.sections.takeChanges(),
    );
    while (store.reclaimer.isToBeCleaned) await store.reclaimer.clean();
  }

  private submit({ proc }: KvCall, argBytes: Uint8Array): WriteAnswer {
    const command = encodeCommand({ proc }, argBytes);
    stampCommand(command, this.logTime.nowMs()!);
    const isStamped = this.machine.featureLevel >= STAMP_LEVEL;
    return this.apply(EntryKind.COMMAND, isStamped ? command : withoutStamp(command))!;
  }

  private apply(kind: EntryKind, data: Uint8Array): WriteAnswer | null {
    return applyEntry(this.machine, { index: this.machine.appliedIndex + 1, term: 1, kind, data });
  }
}
