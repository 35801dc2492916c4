/** The prefix of all keys that a load writes. */
export const LOAD_KEY_PREFIX = "bench/";
/** With eight digits. */
export const LOAD_KEY_BYTES = 14;
