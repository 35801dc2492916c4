/** Eight bytes with a view for each number type, to reinterpret bits without allocating. */
const bytes = new ArrayBuffer(8);

export const words: Uint32Array = new Uint32Array(bytes);
export const bigints: BigInt64Array = new BigInt64Array(bytes);
export const biguints: BigUint64Array = new BigUint64Array(bytes);
/** The single-precision view. `floats[0]` overlays `words[0]`. */
export const floats: Float32Array = new Float32Array(bytes);
export const doubles: Float64Array = new Float64Array(bytes);

words[0] = 1;
const isLittleEndian = new Uint8Array(bytes)[0] === 1;

/** The indexes in `words` of the upper and lower half of a 64-bit value, in this machine's byte order. */
export const HIGH: 0 | 1 = isLittleEndian ? 1 : 0;
export const LOW: 0 | 1 = isLittleEndian ? 0 : 1;
