import { promises } from "node:fs";
import type { FileHandle } from "node:fs/promises";
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { openSource } from "../../../src/kv/bulk/files/import-source.ts";
import { failureOfClass } from "../../support/failure.ts";
import { withMocks } from "../../support/with-mocks.ts";

test("the temporary file of an import is closed if its input is cancelled", () => {
  const { open } = promises;
  const files: FileHandle[] = [];
  const recordedOpen: typeof open = async (...args) => {
    const file = await open(...args);
    files.push(file);
    return file;
  };
  async function* stdin(): AsyncGenerator<Uint8Array> {
    yield Buffer.from("{");
    throw new Error("cancelled");
  }
  return withMocks(
    () => mock.method(promises, "open", recordedOpen),
    async () => {
      const opening = openSource(stdin(), {} as Parameters<typeof openSource>[1]);
      assert.is((await failureOfClass(Error, opening)).message, "cancelled");
      assert.equal(
        files.map(({ fd }) => fd),
        [-1],
      );
    },
  );
});

test.run();
