import { LateReads } from "../../../../src/kv/native/handlers/late-reads.ts";
import type { StateMachine } from "../../../../src/kv/native/state/state-machine.ts";

/** Returns the `LateReads` for a store that is never cold, which needs no clock and refuses nothing. */
export function warmReads({ store }: StateMachine): LateReads {
  return new LateReads({ cold: store.cold } as never);
}
