import {
  KV_CHANGE_SETTINGS,
  KV_DELETE,
  KV_PUT,
  type KvSetting,
  KvStatus,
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
import type { KvCall } from "../../../../src/kv/protocol/procedures.ts";
import { EntryKind } from "../../../../src/raft/index.ts";
import { encodeXdr, uint32Codec } from "../../../../src/xdr/index.ts";
import { applyEntry } from "../../../support/entries.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";
import { ProcessClock, SimulatedClock } from "../../../support/simulated/clock.ts";
import { refused } from "../../../support/write-results.ts";

const NO_SESSION = { session: new Uint8Array(8), sequence: 0, condition: { when: KvWhen.KV_ALWAYS } };

/** A leader whose entries are committed at once, and whose clock and disk are in the hands of the test. */
export class LeaderBench {
  readonly clock: SimulatedClock = new SimulatedClock();
  readonly machine: StateMachine = openStateMachine(new MemoryRecordStore());
  /** What the housekeeper put into the log, by the numbers of the procedures. */
  readonly written: number[] = [];
  /** What members do not understand yet stands against all that is new. */
  obstacle: string | undefined;
  readonly memory: { isFull: boolean } = { isFull: false };
  housekeeper!: Housekeeper;
  private logTime!: LogTime;

  constructor() {
    this.elect();
  }

  /** The next leader: it knows what is in the log and nothing else. */
  elect(): void {
    const clock = new ProcessClock(this.clock, 0);
    const { machine } = this;
    const apply = this.apply.bind(this);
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
      levels: {
        obstacleTo: () => this.obstacle,
        reach: async (level) => {
          apply(EntryKind.LEVEL, encodeXdr(uint32Codec, level));
          return undefined;
        },
      },
      logTime: this.logTime,
      clock,
    });
  }

  put(key: string, valueBytes: number = 1): void {
    const args = { ...NO_SESSION, key: Buffer.from(key), value: new Uint8Array(valueBytes) };
    this.submit(KV_PUT, encodeXdr(kvPutArgsCodec, args));
  }

  delete(key: string): void {
    this.submit(KV_DELETE, encodeXdr(kvDeleteArgsCodec, { ...NO_SESSION, key: Buffer.from(key) }));
  }

  set(...changes: readonly KvSetting[]): void {
    const since = 3;
    this.submit(
      { proc: KV_CHANGE_SETTINGS.proc, since },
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

  private submit({ proc, since = 1 }: KvCall, argBytes: Uint8Array): WriteAnswer {
    if (since > this.machine.featureLevel) {
      if (this.obstacle !== undefined) return refused(KvStatus.KV_UNAVAILABLE);
      this.apply(EntryKind.LEVEL, encodeXdr(uint32Codec, since));
    }
    const command = encodeCommand({ proc }, argBytes);
    stampCommand(command, this.logTime.nowMs()!);
    return this.apply(EntryKind.COMMAND, command)!;
  }

  private apply(kind: EntryKind, data: Uint8Array): WriteAnswer | null {
    return applyEntry(this.machine, { index: this.machine.appliedIndex + 1, term: 1, kind, data });
  }
}
