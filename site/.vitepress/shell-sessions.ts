/** Makes the copy button of a shell session copy only the commands, without prompts and output. */
import type { MarkdownOptions } from "vitepress";

type Transformer = NonNullable<MarkdownOptions["codeTransformers"]>[number];
type Element = Parameters<NonNullable<Transformer["code"]>>[0];
type Content = Element["children"][number];

const PROMPT = "$ ";
/** The end of a line whose command continues on the next line. */
const CONTINUATION = /(?:\\|\||&&)$/;

/** VitePress's copy button leaves out the elements of this class. */
function notCopied(...children: Content[]): Element {
  return { type: "element", tagName: "span", properties: { class: "vp-copy-ignore" }, children };
}

function textsIn(node: Content): { value: string }[] {
  return node.type === "element" ? node.children.flatMap(textsIn) : [node];
}

/** The highlighter may have spread the prompt over several tokens, or joined it with the command. */
function separatePrompt(line: Element): void {
  let remaining = PROMPT.length;
  for (const text of textsIn(line)) {
    const length = Math.min(remaining, text.value.length);
    text.value = text.value.slice(length);
    remaining -= length;
  }
  line.children.unshift(notCopied({ type: "text", value: PROMPT }));
}

/** A session is a block that starts with a prompt, whether or not it is marked as `console`. */
export const SHELL_SESSIONS: Transformer = {
  name: "shell-sessions",
  code(code) {
    if (!this.source.startsWith(PROMPT)) return;
    const texts = this.source.split("\n");
    let isContinued = false;
    code.children = this.lines.flatMap((line, at) => {
      const text = texts[at]!;
      // A line of output takes its line break with it. A final line break would run the pasted command at once.
      const content: Content[] = at === 0 ? [line] : [{ type: "text", value: "\n" }, line];
      if (text.startsWith(PROMPT)) separatePrompt(line);
      else if (!isContinued) return notCopied(...content);
      isContinued = CONTINUATION.test(text);
      return content;
    });
  },
};
