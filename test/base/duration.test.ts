import { test } from "uvu";
import * as assert from "uvu/assert";
import { parsePeriod } from "../../src/base/time-period.ts";
import { durationParser } from "../../src/cli/kv-client/arguments/option-values.ts";
import { parseSettings } from "../../src/cli/kv-client/arguments/setting-values.ts";

const READERS: Readonly<Record<string, (text: string) => number | null | undefined>> = {
  "an option": durationParser(1, Number.MAX_SAFE_INTEGER),
  "a setting": (text) => parseSettings([`history-age=${text}`]).historyMs,
  "an age": (text) => -parsePeriod(text, 0, () => 0)!.startMs,
};

for (const [place, read] of Object.entries(READERS))
  test(`${place} has the common units, and rejects M`, () => {
    const texts = ["500ms", "1.5s", "6m", "6 Min", "1h30m", "1h 30m", "24H", "2 days", "1w"];
    const seconds = [0.5, 1.5, 360, 360, 5_400, 5_400, 86_400, 172_800, 604_800];
    assert.equal(
      texts.map((text) => read(text)! / 1_000),
      seconds,
    );
    for (const text of ["6M", "1h30M", "6mo", "1y", "1h30", "1,5h", "-1s", "h"])
      assert.throws(() => read(text));
  });

test.run();
