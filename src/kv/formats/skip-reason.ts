/** Why a bulk command skips a key. */
export interface SkipReason {
  /** The text that precedes the list of keys. */
  readonly message: string;
  /** True if the command should have handled the key, so that it must not exit with 0. */
  readonly isFailure: boolean;
  /** True if the key keeps an unwanted value. The caller decides whether that is a failure. */
  readonly leavesDifference?: boolean;
}
