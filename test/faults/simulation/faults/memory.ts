import type { MemoryFault } from "./names.ts";
import type { Strike } from "./strike.ts";

const MIB = 1 << 20;

export const MEMORY_STRIKES: Readonly<Record<MemoryFault, Strike>> = {
  /** A crowd of clients arrives, and takes the server to about the point where its memory is full. */
  memoryBurst(victim, { dice }) {
    if (!victim.isUp) return undefined;
    const memory = victim.simulatedMemory;
    if (memory.unexplainedBytes !== 0) return undefined;
    memory.leaveRoom(dice.between(-10, 20) * MIB);
    const end = memory.startBurst(dice.fraction(1, 2));
    return () => {
      end();
      memory.unexplainedBytes = 0;
    };
  },
};
