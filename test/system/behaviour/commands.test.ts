// test-budget-s: 45
// test-limit-ms: 300000
/** The commands of kv_client, on both engines. `commands/` has the tests of each command; they share the servers. */
import { test } from "uvu";
import { BULK_MODEL } from "./commands/bulk-model.ts";
import { CP_AND_MV } from "./commands/cp-mv.ts";
import { DEL } from "./commands/del.ts";
import { DIRECTORIES } from "./commands/directories.ts";
import { DOCUMENTS } from "./commands/documents.ts";
import { EDIT } from "./commands/edit.ts";
import { EXPORT } from "./commands/export.ts";
import { IMPORT } from "./commands/import.ts";
import { LOCK_KEYS } from "./commands/lock-keys.ts";
import { READING } from "./commands/reading.ts";
import { REFUSALS } from "./commands/refusals.ts";
import { REVIEW } from "./commands/review.ts";
import { ROLLBACK } from "./commands/rollback.ts";
import { TTL } from "./commands/ttl.ts";
import { onBothEngines } from "./site.ts";

onBothEngines({
  ...TTL,
  ...READING,
  ...EDIT,
  ...CP_AND_MV,
  ...DEL,
  ...EXPORT,
  ...IMPORT,
  ...DIRECTORIES,
  ...DOCUMENTS,
  ...REFUSALS,
  ...ROLLBACK,
  ...REVIEW,
  ...LOCK_KEYS,
  ...BULK_MODEL,
});

test.run();
