/** Evaluates a release's alert rules with promtool, on metrics that were scraped from today's build. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "../../../support/child-programs.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";

/** The metrics of one of Prometheus's targets during a fault. */
export interface Target {
  /** Default: `sundial`. */
  readonly job?: string;
  /** The response of `/metrics`, or undefined if the scrape failed. */
  readonly text: string | undefined;
  /** An earlier response. The counters and the free disk space keep changing by the same amount each minute. */
  readonly before?: string | undefined;
}

const SAMPLE = /^(\w+)(?:\{(.*)\})? (\S+)$/gm;
const KEEPS_CHANGING = /_(total|bucket|count|sum)$|^sundial_disk_free_bytes$/;
/** Longer than the longest `for` of a rule. */
const MINUTES = 125;

export class ReleasedRules {
  /** The names of all alerts. */
  readonly alerts: readonly string[];
  private readonly path: string;
  private readonly text: string;

  constructor(text: string) {
    this.text = text;
    this.path = join(scratchDirectory(), "rules.yaml");
    writeFileSync(this.path, text);
    this.alerts = Array.from(this.text.matchAll(/- alert: (\w+)/g), ([, name]) => name!);
  }

  /** The values of the label `alarm` that the rules name, each with its alert. */
  get alarms(): [alarm: string, alert: string][] {
    return this.text
      .split("- alert: ")
      .slice(1)
      .flatMap((rule) => {
        const names = /alarm=~?"([^"]+)"/.exec(rule)?.[1]?.split("|") ?? [];
        return names.map((name): [string, string] => [name, rule.split("\n")[0]!]);
      });
  }

  /** Returns the alerts that fire if the targets stay in this state for two hours. */
  async firing(targets: readonly Target[]): Promise<string[]> {
    const file = join(scratchDirectory(), "rules-test.yaml");
    const fired = `count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[${MINUTES}m]))`;
    // promtool has no query command for test data. This test expects nothing, so that it prints what it finds.
    const test = {
      interval: "1m",
      input_series: targets.flatMap((target, at) => this.seriesOf(target, `server-${at + 1}`)),
      promql_expr_test: [{ expr: fired, eval_time: `${MINUTES}m`, exp_samples: [] }],
    };
    writeFileSync(
      file,
      JSON.stringify({ rule_files: [this.path], evaluation_interval: "1m", tests: [test] }),
    );
    const { code, stdout, stderr } = await run(["promtool", "test", "rules", file]);
    const found = /got: (.*)/.exec(stdout + stderr)?.[1]?.match(/\bSundial\w+/g) ?? [];
    if (code !== 0 && found.length === 0) throw new Error(`promtool failed: ${stdout}${stderr}`);
    return found;
  }

  private seriesOf({ job = "sundial", text, before = text }: Target, instance: string): object[] {
    const target = `job="${job}",instance="${instance}"`;
    const earlier = new Map(
      Array.from((before ?? "").matchAll(SAMPLE), ([, name, labels, value]) => [
        `${name}{${labels}}`,
        Number(value),
      ]),
    );
    const series = [{ series: `up{${target}}`, values: `${text === undefined ? 0 : 1}+0x${MINUTES}` }];
    for (const [, name, labels, value] of (text ?? before ?? "").matchAll(SAMPLE)) {
      if (!this.text.includes(name!)) continue;
      const step = KEEPS_CHANGING.test(name!) ? Number(value) - (earlier.get(`${name}{${labels}}`) ?? 0) : 0;
      const later = text === undefined ? " stale" : `${step < 0 ? "" : "+"}${step}x${MINUTES}`;
      const values = `${value!.replace("+Inf", "Inf")}${later}`;
      series.push({ series: `${name}{${labels ? `${labels},` : ""}${target}}`, values });
    }
    return series;
  }
}
