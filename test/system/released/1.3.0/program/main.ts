/** Uses what 1.3.0 added. Run `node main.js HOST:PORT` after the programs of the earlier releases. */
import { useLevelHold } from "./level-hold.ts";

await useLevelHold();
console.log("done");
