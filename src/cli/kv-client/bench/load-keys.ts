/** The prefix of all keys that `kv_client bench` writes. */
export const LOAD_KEY_PREFIX = "bench/";
/** The default and minimum size of a benchmark key: the prefix plus eight digits. */
export const LOAD_KEY_BYTES = 14;
