/** A header or item of a snapshot is invalid. The caller adds the file name and offset. */
export class SnapshotPartError extends Error {
  override readonly name: string = "SnapshotPartError";
}

/** A snapshot file is damaged, or the file is not a snapshot at all. */
export class SnapshotFileError extends Error {
  override readonly name: string = "SnapshotFileError";
  readonly code = "SNAPSHOT_FILE_DAMAGED";
  readonly file: string;
  /** The byte offset at which the damaged part begins. */
  readonly offset: number;
  readonly problem: string;

  constructor(file: string, offset: number, problem: string) {
    super(`${file}, byte ${offset}: ${problem}`);
    this.file = file;
    this.offset = offset;
    this.problem = problem;
  }
}
