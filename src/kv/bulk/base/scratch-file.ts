import { randomUUID } from "node:crypto";
import { type FileHandle, open, unlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { closing } from "../../../base/closing.ts";
import { BulkError } from "./errors.ts";

/** A private temporary file. It has no name, so it disappears however the process ends. */
export class ScratchFile implements AsyncDisposable {
  private readonly files = new AsyncDisposableStack();
  private file: FileHandle | undefined;

  async append(bytes: Uint8Array): Promise<void> {
    const directory = tmpdir();
    try {
      if (this.file === undefined) {
        const path = join(directory, `sundial-${randomUUID()}`);
        this.file = this.files.use(closing(await open(path, "wx+", 0o600)));
        await unlink(path);
      }
      await this.file.appendFile(bytes);
    } catch (cause) {
      throw new BulkError({ code: "scratchFile", directory, cause });
    }
  }

  /** Reads as `FileHandle.read` does. */
  async read(
    buffer: Buffer,
    offset: number,
    length: number,
    position: number,
  ): Promise<{ bytesRead: number }> {
    return this.file?.read(buffer, offset, length, position) ?? { bytesRead: 0 };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.files.disposeAsync();
  }
}
