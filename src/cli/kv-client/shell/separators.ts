/**
 * Hides U+2028 and U+2029 from `node:readline`, which would end a line at them. Lone surrogates take their place, because
 * decoded UTF-8 never contains those. A terminal shows each as a replacement character.
 */
import { Transform } from "node:stream";
import { StringDecoder } from "node:string_decoder";

export function hideSeparators(text: string): string {
  return text.replaceAll("\u2028", "\udc28").replaceAll("\u2029", "\udc29");
}

export function restoreSeparators(text: string): string {
  // With the `u` flag, the second half of a valid pair does not match.
  return text.replace(/\udc28/gu, "\u2028").replace(/\udc29/gu, "\u2029");
}

/** Returns a stream that decodes UTF-8 to strings in which the separators are hidden. */
export function separatorHider(): Transform {
  const decoder = new StringDecoder();
  return new Transform({
    // Keep the strings, because a conversion to bytes would replace lone surrogates.
    readableObjectMode: true,
    transform: (chunk: Buffer, _encoding, done) => done(null, hideSeparators(decoder.write(chunk))),
  });
}
