import { isUtf8 } from "node:buffer";
import { asciiEscapes, TextBuffer } from "../../base/text-buffer.ts";
import { KV_LEASE_MIN_MS } from "../gen/kv.ts";
import { looksLikePlace } from "../protocol/lease.ts";
import type { ExpiryFields } from "../protocol/model/expiry.ts";
import { lockMarkOf } from "./lock-names.ts";

export interface ExportedEntry extends ExpiryFields {
  readonly value: Buffer;
}

/** The keys that an export covers. */
export interface ExportRange {
  readonly prefix: Buffer;
  readonly exclude: readonly string[];
}

/** The field `export`, which the first and the last line of an export have. */
export interface ExportMarker extends ExportRange {
  readonly first: boolean;
  readonly last: boolean;
  /** The number of exported keys. Only the last line has it, and release 0.4.0 did not write it. */
  readonly keys?: number | undefined;
  /** The relative paths of the files that a directory export did not write. */
  readonly skipped?: readonly string[];
}

/**
 * The characters to escape in an export, because editors and terminals would hide or change them. U+FFFD is included
 * because it would look like a byte that is not UTF-8.
 */
const ESCAPED = /[\x7f-\x9f\u2028\u2029\ufeff\ufffd\p{Bidi_Control}]/gu;

const JSON_STRING = /"(?:[^"\\]|\\.)*"/g;

const ASCII_ESCAPES = asciiEscapes((text) => quoted(text).slice(1, -1));

/** Formats an export as JSON lines. It holds one entry back, because the last line gets a field that marks the end. */
export class ExportLines {
  private readonly range: ExportRange | undefined;
  private readonly isHex: boolean;
  private readonly output = new TextBuffer();
  private held: ExportedEntry | undefined;
  private keys = 0;

  /** @param range  the exported keys, or undefined to write the format of `--plain` */
  constructor(range: ExportRange | undefined, isHex: boolean) {
    this.range = range;
    this.isHex = isHex;
  }

  add(entries: readonly ExportedEntry[]): Buffer {
    for (const entry of entries) {
      if (this.held !== undefined) this.addLine(this.held, false);
      this.held = entry;
    }
    return this.output.take();
  }

  /** Returns the last line. Call it only after every key has been read. */
  end(): Buffer {
    if (this.held !== undefined) this.addLine(this.held, true);
    return this.output.take();
  }

  private addLine(entry: ExportedEntry, last: boolean): void {
    const { range, output } = this;
    this.keys += 1;
    const first = this.keys === 1;
    const keys = last ? this.keys : undefined;
    const marker =
      range !== undefined && (first || last) ? `,${markerField({ ...range, first, last, keys })}` : "";
    if (this.addAscii('{"key":"', entry.key)) output.addText('"');
    else output.addText(`{${fieldOf("key", entry.key, this.isHex)}`);
    if (this.addAscii(',"value":"', entry.value)) output.addText('"');
    else output.addText(`,${fieldOf("value", entry.value, this.isHex)}`);
    output.addText(`${this.expiryFields(entry)}${marker}}\n`);
  }

  private addAscii(opening: string, data: Buffer): boolean {
    return !this.isHex && this.output.addAscii(opening, data, ASCII_ESCAPES);
  }

  private expiryFields(entry: ExportedEntry): string {
    const isPlain = this.range === undefined;
    if (entry.isExpiryUnknown) return isPlain ? `,"ttlMs":${KV_LEASE_MIN_MS}` : ',"isExpiryUnknown":true';
    if (entry.lease === undefined) return "";
    const { key, isLock } = entry;
    const ttl = `,"ttlMs":${entry.lease.ttlMs}`;
    if (isPlain) return isLock ? `${ttl},"lease":${lockMarkOf(key)}` : ttl;
    return isLock || looksLikePlace(key) ? `${ttl},"isLock":${isLock}` : ttl;
  }
}

/**
 * Returns the field `export`, with every character of its strings escaped. A JSON parser reads the field as usual, but a
 * text filter such as `grep -v port` finds none of its words, and so judges the line by its key and value.
 *
 * The field has no lines of its own, because readers such as `jq -r .key` expect one pair per line.
 */
function markerField(marker: ExportMarker): string {
  return `"export":${markerText(marker)}`.replace(JSON_STRING, (literal) => {
    const text: string = JSON.parse(literal);
    return `"${text.split("").map(escaped).join("")}"`;
  });
}

export function markerText({ prefix, exclude, first, last, keys, skipped = [] }: ExportMarker): string {
  const fields = [fieldOf("prefix", prefix, false)];
  if (exclude.length > 0) fields.push(`"exclude":${JSON.stringify(exclude)}`);
  if (skipped.length > 0) fields.push(`"skipped":${JSON.stringify(skipped)}`);
  if (first) fields.push('"first":true');
  if (keys !== undefined) fields.push(`"keys":${keys}`);
  if (last) fields.push('"last":true');
  return `{${fields.join(",")}}`;
}

function fieldOf(name: string, bytes: Buffer, isHex: boolean): string {
  if (isHex || !isUtf8(bytes)) return `"${name}Hex":"${bytes.toString("hex")}"`;
  return `"${name}":${quoted(bytes.toString())}`;
}

function quoted(text: string): string {
  return JSON.stringify(text).replace(ESCAPED, escaped);
}

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}
