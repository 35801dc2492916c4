/** What the caller can do about a file, other than correct it. A front end names its own option or command for each. */
export type Remedy =
  | "splitFile"
  | "chooseDocument"
  | "chooseReferences"
  | "acceptEmptyValues"
  | "acceptBlank"
  | "readAsJson"
  | "readAsPairs"
  | "readAsSnapshot"
  | "checkConfigFormat"
  | "checkPairFormat";

/** An error at a line of the input. */
export class LineError extends Error {
  readonly line: number;
  readonly remedy: Remedy | undefined;
  /** The name of the file, if the input has several. */
  file: string | undefined;

  constructor(line: number, problem: string, remedy?: Remedy) {
    super(problem);
    this.line = line;
    this.remedy = remedy;
  }

  inFile(file: string | undefined): this {
    this.file = file;
    return this;
  }
}
