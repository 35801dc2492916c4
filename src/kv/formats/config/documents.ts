import { LineError } from "../line-error.ts";

/** One of the documents in a file. */
export interface FileDocument {
  readonly line: number;
  readonly hasContent: boolean;
}

/**
 * Goes through all documents of a file, and returns the one to read.
 * @param position  counts from 1. Without it, only one document may have content.
 * @throws LineError
 */
export function chooseDocument<Document extends FileDocument>(
  documents: Iterable<Document>,
  position: number | undefined,
): Document | undefined {
  let chosen: Document | undefined;
  let count = 0;
  for (const document of documents) {
    count += 1;
    if (position === undefined ? !document.hasContent : count !== position) continue;
    if (chosen !== undefined)
      throw new LineError(
        document.line,
        `a second document starts here, which is number ${count}`,
        "chooseDocument",
      );
    chosen = document;
  }
  if (position !== undefined && position > count)
    throw new LineError(
      1,
      `the document's number must be at most ${count}, the number of documents in the file; got ${position}`,
    );
  return chosen;
}
