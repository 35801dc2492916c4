/** The FNV-1a prime. It is odd, so multiplying by it maps different words to different products. */
const MULTIPLIER = 0x0100_0193;

/**
 * Computes a checksum that distinguishes a retransmitted call from a different call with the same xid. Messages of the
 * same length that differ in one word have different checksums; any others have the same one with a chance of 2^-32.
 *
 * @param seed  a secret, so that an attacker cannot craft a collision with another client's call
 * @returns 32 bits, as a signed integer
 */
export function callChecksum(message: Uint8Array, seed: number): number {
  // Even and odd words have separate sums, which the CPU can compute in parallel.
  let even = seed ^ message.length;
  let odd = seed;
  const pairsEnd = message.length & ~7;
  for (let at = 0; at < pairsEnd; at += 8) {
    even = mix(even, wordAt(message, at));
    odd = mix(odd, wordAt(message, at + 4));
  }
  for (let at = pairsEnd; at < message.length; at++) even = mix(even, message[at]!);
  // Mix the two sums instead of XORing them, so that equal changes to both do not cancel out.
  return mix(mix(even, 0), odd);
}

/** Reads a signed, big-endian 32-bit integer. */
export function wordAt(bytes: Uint8Array, at: number): number {
  return (bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!;
}

function mix(sum: number, word: number): number {
  const product = Math.imul(sum ^ word, MULTIPLIER);
  return product ^ (product >>> 15);
}
