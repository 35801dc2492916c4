/** Runs before a script that needs the development dependencies. */
import { requireTools } from "./build.mjs";

requireTools();
