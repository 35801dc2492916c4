/** `node code-cache.mjs SCRIPT NAME OUTPUT`: compiles a script under the name for stack traces, and saves V8's code. */
import { readFileSync, writeFileSync } from "node:fs";
import { setFlagsFromString } from "node:v8";
import { Script } from "node:vm";

const [script = "", filename = "", output = ""] = process.argv.slice(2);

// V8 would leave each function to its first call. The flag is put back, because the result records the flags.
setFlagsFromString("--no-lazy");
const compiled = new Script(readFileSync(script, "utf8"), { filename });
setFlagsFromString("--lazy");
writeFileSync(output, compiled.createCachedData());
