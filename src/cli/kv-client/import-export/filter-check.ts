import type { InputPair } from "../../../kv/formats/pair-file.ts";
import { keysText } from "../bulk/skipped-keys.ts";
import { quoteData } from "../data-text.ts";

const NAMED_KEYS_LIMIT = 20;
const ADVICE = "filter the output of export --plain instead";

/**
 * Detects input that may be a filtered export. A text filter can match the marks instead of the data, and so drop or
 * keep the first and last keys by mistake. The result looks like a deliberate edit, so it is no error (ADR 39).
 */
export class FilterCheck {
  private readonly markedKeys: Buffer[] = [];
  private keys = 0;
  private firstLines = 0;
  private lastLines = 0;
  /** The total key count that the input's exports declare in their metadata, or undefined if any export omits it. */
  private exportedKeys: number | undefined = 0;

  add({ key, marker, hasExportFormat }: InputPair): void {
    if (!hasExportFormat) return;
    this.keys += 1;
    if (marker === undefined) return;
    if (this.markedKeys.length < NAMED_KEYS_LIMIT) this.markedKeys.push(key);
    this.firstLines += Number(marker.first);
    this.lastLines += Number(marker.last);
    if (marker.last && this.exportedKeys !== undefined)
      this.exportedKeys = marker.keys === undefined ? undefined : this.exportedKeys + marker.keys;
  }

  /** Returns the warning for the whole input, if it needs one. A missing last line is reported as an error elsewhere. */
  warning(isHex: boolean): string | undefined {
    if (this.keys === 0 || this.firstLines > this.lastLines) return undefined;
    if (this.markedKeys.length === 0)
      return "the input has no export marks, which is normal if it was written by hand or by export --plain; if you filtered an ordinary export, check whether the first and last keys are missing (--assume-complete turns this warning off)";
    const marked = this.markedKeys.map((key) => quoteData(key, isHex)).join(", ");
    if (this.firstLines < this.lastLines)
      return `the first line of the export is missing; if a text filter matched the marks, it dropped that key or kept ${marked} by mistake; ${ADVICE}`;
    if (this.exportedKeys === undefined || this.exportedKeys === this.keys) return undefined;
    return `the export had ${keysText(this.exportedKeys)}, but the input has ${this.keys}; if a text filter matched the marks, it kept ${marked} by mistake; ${ADVICE}`;
  }
}
