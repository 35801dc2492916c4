/** The default of `snapshot backup --keep`. */
export const DEFAULT_KEEP = 7;
