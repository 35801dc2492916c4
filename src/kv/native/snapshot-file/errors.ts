/** What is wrong with a part of a snapshot. The caller adds where the part is. */
export class SnapshotPartError extends Error {
  override readonly name: string = "SnapshotPartError";
}

/** A file is not the snapshot that it was made to be, or none at all. */
export class SnapshotFileError extends Error {
  override readonly name: string = "SnapshotFileError";
  readonly code = "SNAPSHOT_FILE_DAMAGED";
  readonly file: string;
  /** Where the part begins that is damaged. */
  readonly offset: number;
  readonly problem: string;

  constructor(file: string, offset: number, problem: string) {
    super(`${file}, byte ${offset}: ${problem}`);
    this.file = file;
    this.offset = offset;
    this.problem = problem;
  }
}
