/** A command line, cut into words as a shell does, without expanding anything. */
export interface ShellLine {
  /** The words, without their quotes. The last word is empty if the line ends with a space. */
  readonly words: readonly string[];
  /** The offset in the line at which the last word begins. */
  readonly lastAt: number;
  /** The quote that is not closed yet. */
  readonly open: string | undefined;
  /** True if the line ends with a backslash that has nothing to escape. */
  readonly isContinued: boolean;
}

export function shellLine(line: string): ShellLine {
  const words = [""];
  let open: string | undefined;
  let lastAt = 0;
  for (let at = 0; at < line.length; at++) {
    const character = line[at]!;
    if (open === undefined && /\s/.test(character)) {
      if (at > lastAt) words.push("");
      lastAt = at + 1;
    } else if (character === open) open = undefined;
    else if (open === undefined && (character === "'" || character === '"')) open = character;
    else {
      const escapes =
        character === "\\" && (open === undefined || (open === '"' && /["\\$`]/.test(line[at + 1] ?? "")));
      if (escapes && at === line.length - 1) return { words, lastAt, open, isContinued: true };
      words[words.length - 1] += escapes ? line[++at]! : character;
    }
  }
  return { words, lastAt, open, isContinued: false };
}

/** Escapes text for a shell, either inside the unclosed quote `open` or, if that is undefined, outside quotes. */
export function shellText(text: string, open: string | undefined): string {
  if (open === "'") return text.replaceAll("'", "'\\''");
  if (open === '"') return text.replace(/["\\$`]/g, "\\$&").replaceAll("!", '"\\!"');
  return text.replace(/[^\p{L}\p{N}_./:=@%+,-]/gu, "\\$&");
}
