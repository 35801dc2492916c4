/** Runs the seeds that the parent process sends, one at a time, and ends with it. */
import { carryOut, type SeedOrder } from "./run-seeds.ts";

process.on("message", (order: SeedOrder) => {
  void carryOut(order).then((report) => process.send!(report));
});
process.once("disconnect", () => process.exit());
