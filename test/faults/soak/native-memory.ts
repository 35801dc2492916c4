/** Tells the memory of a Node.js process outside V8's heap from the heap itself. */

/** V8 maps the pages of its heap at random addresses below this one. The kernel places all other mappings above it. */
const HEAP_ADDRESSES_END = 2 ** 46;

/**
 * Returns the memory outside the JavaScript heap: buffers, TLS, LMDB, stacks and the allocator's own free space.
 *
 * V8's statistics cannot supply the heap's part. In Node.js 24, they omit the free pages that V8 keeps from its
 * largest heap, which would then count as native memory.
 * @param smaps  the contents of `/proc/PID/smaps`
 */
export function nativeBytes(smaps: string): number {
  const mappings = smaps.split(/^(?=[0-9a-f]+-[0-9a-f]+ )/m).filter((mapping) => !isHeap(mapping));
  const fields = mappings.flatMap((mapping) => [...mapping.matchAll(/^(?:Anonymous|Swap):\s+(\d+) kB$/gm)]);
  return fields.reduce((sum, [, kib]) => sum + Number(kib) * 1024, 0);
}

/** Whether a mapping holds V8's objects or its compiled code. */
function isHeap(mapping: string): boolean {
  const [range, permissions, , , , name] = mapping.slice(0, mapping.indexOf("\n")).trim().split(/\s+/);
  if (name !== undefined) return false;
  return Number.parseInt(range!, 16) < HEAP_ADDRESSES_END || permissions!.includes("x");
}
