/** Four bytes as a number, padded with zeros past the end. */
export function headOf(bytes: Uint8Array, from: number, end: number): number {
  let head = 0;
  for (let at = from; at < from + 4; at++) head = (head << 8) | (at < end ? bytes[at]! : 0);
  return head >>> 0;
}
