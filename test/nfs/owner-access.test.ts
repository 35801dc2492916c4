import { constants } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { OwnerAccess } from "../../src/nfs/adapter/owner-access.ts";
import type { PromisesFs } from "../../src/nfs/adapter/promises-fs.ts";
import { fileError } from "../../src/nfs/file-system.ts";
import { failureOfClass } from "../support/failure.ts";

test("a file is closed again if its mode cannot be restored after it was opened", async () => {
  let mode = 0;
  let openFiles = 0;
  const fs = {
    lstat: async (path: string) => ({
      mode: path === "/top" ? constants.S_IFDIR | 0o700 : constants.S_IFREG,
      gid: 0,
    }),
    async chmod(_path: string, wanted: number) {
      if (wanted === 0) throw fileError("EROFS");
      mode = wanted;
    },
    async open() {
      if (mode === 0) throw fileError("EACCES");
      openFiles += 1;
      return {
        close: async () => {
          openFiles -= 1;
        },
      };
    },
  };
  const access = new OwnerAccess(fs as unknown as PromisesFs, "/top", true);
  const error = await failureOfClass(Error, access.fs.open("/top/file", constants.O_RDONLY));
  assert.is((error as NodeJS.ErrnoException).code, "EROFS");
  assert.is(openFiles, 0);
});

test.run();
