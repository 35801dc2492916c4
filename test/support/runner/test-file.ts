import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../child-programs.ts";

const DEFAULT_LIMIT_MS = 120_000;
const DEFAULT_BUDGET_S = 15;

/** A `*.test.ts` file, and what it asks of the runner in comments of its own, each on a line that begins with it. */
export class TestFile {
  /** From the root of the repository. */
  readonly path: string;
  /** `// test-limit-ms: 300000`: the file is ended if none of its tests passes for this time. */
  readonly limitMs: number;
  /** `// test-budget-s: 40`: what the file and all that it starts may take of the processor before the runner tells. */
  readonly budgetSeconds: number;
  /** `// test-mostly-waits`: the file waits for the product's timers, and begins early. */
  readonly mostlyWaits: boolean;
  /** `// test-priority`: the file checks the product's default timeouts, so other files must not starve it. */
  readonly needsPriority: boolean;
  /** `// test-exclusive`: the file needs priority, but would then starve other files. No other file runs beside it. */
  readonly isExclusive: boolean;
  /** `// test-computes`: the file's own process works for seconds, so that `BUNDLE_FLAGS` pay. */
  readonly computes: boolean;
  /** `// test-alone`: the file changes or measures its process, and must not share it. */
  readonly runsAlone: boolean;
  /** `// test-compiles-at-run-time`: the file loads TypeScript that it has just made, together with modules of `src`. */
  readonly compilesAtRunTime: boolean;
  /** `// test-quick`: `npm test` runs the file, although it is a system test or a fault test. */
  readonly isMarkedQuick: boolean;
  /** Whether the file declares that it computes or waits for long. */
  readonly isSlow: boolean;

  constructor(path: string) {
    this.path = path;
    const text = readFileSync(join(ROOT, path), "utf8");
    const asked = (name: string): string | undefined =>
      new RegExp(`^// test-${name}(?:: (\\d+))?$`, "m")
        .exec(text)
        ?.slice(1)
        .map((value) => value ?? "")[0];
    this.limitMs = Number(asked("limit-ms") ?? DEFAULT_LIMIT_MS);
    this.budgetSeconds = Number(asked("budget-s") ?? DEFAULT_BUDGET_S);
    this.mostlyWaits = asked("mostly-waits") !== undefined;
    this.needsPriority = asked("priority") !== undefined;
    this.isExclusive = asked("exclusive") !== undefined;
    this.computes = asked("computes") !== undefined;
    this.runsAlone = asked("alone") !== undefined;
    this.compilesAtRunTime = asked("compiles-at-run-time") !== undefined;
    this.isMarkedQuick = asked("quick") !== undefined;
    this.isSlow = this.mostlyWaits || this.budgetSeconds > DEFAULT_BUDGET_S;
  }
}
