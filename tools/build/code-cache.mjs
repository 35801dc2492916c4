/** `node code-cache.mjs BUNDLE NAME`: saves V8's code of a bundle, which stack traces then show under the name. */
import { readFileSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { CodeCache } from "../../dist/cli/code-cache.js";
import { splitParts } from "../../dist/cli/script-parts.js";

const [bundle = "", name = ""] = process.argv.slice(2);

const cache = new CodeCache(bundle);
rmSync(dirname(cache.path), { recursive: true, force: true });
cache.write(splitParts(readFileSync(bundle)), name);
