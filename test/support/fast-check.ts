/** fast-check with the run's seed. By itself, it would take a seed from the clock. */
import * as fc from "fast-check";
import { SEED } from "./seeds.ts";

fc.configureGlobal({ seed: SEED });

export default fc;
