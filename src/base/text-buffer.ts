// `Buffer` is imported because the global is a getter, which is too slow to call for each field of a long list.
import { Buffer } from "node:buffer";

/** The replacement of each ASCII character, or undefined for a character that stands for itself. */
export type AsciiEscapes = readonly (Uint8Array | undefined)[];

const ASCII_CHARACTERS = 128;
const INITIAL_BYTES = 1 << 12;
/** The most bytes of UTF-8 for one UTF-16 code unit. */
const BYTES_PER_UNIT_MAX = 3;
/** Up to this length, a loop copies text faster than a call of Node's encoder. */
const SHORT_TEXT = 24;

/** Tabulates a function that escapes text character by character. */
export function asciiEscapes(escapeText: (text: string) => string): AsciiEscapes {
  return Array.from({ length: ASCII_CHARACTERS }, (_, code) => {
    const character = String.fromCharCode(code);
    const text = escapeText(character);
    return text === character ? undefined : Buffer.from(text);
  });
}

/** Collects output as UTF-8. In a long list, that is much faster than making a string of each key and value. */
export class TextBuffer {
  private bytes = Buffer.allocUnsafe(INITIAL_BYTES);
  private length = 0;

  addText(text: string): void {
    const bytes = this.reserve(BYTES_PER_UNIT_MAX * text.length);
    const start = this.length;
    let at = 0;
    if (text.length <= SHORT_TEXT)
      for (; at < text.length && text.charCodeAt(at) < ASCII_CHARACTERS; at++)
        bytes[start + at] = text.charCodeAt(at);
    this.length += at === text.length ? at : bytes.write(text, start);
  }

  /** Adds `opening`, and then the data with escapes. If the data is not ASCII, it adds nothing and returns false. */
  addAscii(opening: string, data: Uint8Array, escapes: AsciiEscapes): boolean {
    const start = this.length;
    const size = data.length;
    this.addText(opening);
    let bytes = this.reserve(size);
    let end = this.length;
    for (let at = 0; at < size; at++) {
      const byte = data[at]!;
      if (byte >= ASCII_CHARACTERS) {
        this.length = start;
        return false;
      }
      const replacement = escapes[byte];
      if (replacement === undefined) {
        bytes[end++] = byte;
        continue;
      }
      this.length = end;
      bytes = this.reserve(replacement.length + size - at);
      for (let index = 0; index < replacement.length; index++) bytes[end++] = replacement[index]!;
    }
    this.length = end;
    return true;
  }

  /** Returns what was added, and empties this buffer. The caller may keep the result. */
  take(): Buffer {
    const taken = Buffer.from(this.bytes.subarray(0, this.length));
    this.length = 0;
    return taken;
  }

  /** Returns the memory, with room for `count` more bytes. */
  private reserve(count: number): Buffer {
    if (this.length + count > this.bytes.length) {
      const larger = Buffer.allocUnsafe(2 * (this.length + count));
      this.bytes.copy(larger, 0, 0, this.length);
      this.bytes = larger;
    }
    return this.bytes;
  }
}
