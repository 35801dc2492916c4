/** Makes VitePress read plain Markdown as a code host does, so that the pages need no syntax of its own. */
import type { MarkdownOptions, MarkdownRenderer } from "vitepress";

type Token = ReturnType<MarkdownRenderer["parse"]>[number];

/** The languages whose examples are alternatives. Commands, output and data files never become tabs. */
const TAB_LABELS: Readonly<Record<string, string>> = {
  c: "C",
  go: "Go",
  java: "Java",
  js: "JavaScript",
  py: "Python",
  python: "Python",
  ts: "TypeScript",
};

/** Returns the labels of the adjacent code blocks from `start` on, as long as each has a new language. */
function tabLabelsAt(tokens: readonly Token[], start: number): string[] {
  const labels: string[] = [];
  for (let at = start; tokens[at]?.type === "fence"; at++) {
    const label = TAB_LABELS[tokens[at]!.info.trim()];
    if (label === undefined || labels.includes(label)) break;
    labels.push(label);
  }
  return labels;
}

/** Wraps adjacent examples in different languages in the tokens of VitePress's `::: code-group`. */
function languageTabs(md: MarkdownRenderer): void {
  md.core.ruler.after("block", "language-tabs", ({ tokens, Token }) => {
    for (let at = 0; at < tokens.length; at++) {
      const labels = tabLabelsAt(tokens, at);
      if (labels.length < 2) continue;
      for (const [offset, label] of labels.entries()) tokens[at + offset]!.info += ` [${label}]`;
      tokens.splice(at + labels.length, 0, new Token("container_code-group_close", "div", -1));
      tokens.splice(at, 0, new Token("container_code-group_open", "div", 1));
      at += labels.length + 1;
    }
  });
}

/** The theme styles only fenced code. An indented block would widen the page. */
function indentedCode(md: MarkdownRenderer): void {
  md.core.ruler.after("block", "indented-code", ({ tokens }) => {
    for (const token of tokens) if (token.type === "code_block") token.type = "fence";
  });
}

/** Leaves the source of a diagram in the page, for `theme/diagrams.ts` to draw. */
function diagrams(md: MarkdownRenderer): void {
  const renderCode = md.renderer.rules.fence!;
  md.renderer.rules.fence = (tokens, at, ...rest) => {
    const { info, content } = tokens[at]!;
    if (info.trim() !== "mermaid") return renderCode(tokens, at, ...rest);
    return `<div class="diagram" data-source="${md.utils.escapeHtml(content)}"></div>\n`;
  };
}

/** Returns whether a cell has three words in a row, or ends a sentence. Code does not count. */
function isProse(cell: Token): boolean {
  const text = cell.children!.map(({ type, content }) => (type === "text" ? content : "")).join("");
  return /\p{L}+ \p{L}+ \p{L}+|\.$/u.test(text);
}

/** @param table  the tokens of one table, in which a cell's content follows its opening token */
function labelCellsIfProse(table: readonly Token[]): void {
  const cellsOf = (type: string): { open: Token; content: Token }[] =>
    table.flatMap((open, at) => (open.type === type ? { open, content: table[at + 1]! } : []));
  const headings = cellsOf("th_open").map(({ content }) =>
    content.children!.map((part) => part.content).join(""),
  );
  const cells = cellsOf("td_open");
  // The first column names the rows, also in a table of numbers.
  if (!cells.some(({ content }, at) => at % headings.length > 0 && isProse(content))) return;
  table[0]!.attrJoin("class", "prose-table");
  for (const [at, { open }] of cells.entries()) {
    const heading = headings[at % headings.length];
    if (heading) open.attrSet("data-label", heading);
  }
}

/** Marks the tables with prose, whose cells `theme/style.css` stacks on a narrow screen. Other tables scroll. */
function proseTables(md: MarkdownRenderer): void {
  md.core.ruler.push("prose-tables", ({ tokens }) => {
    let start = 0;
    for (const [at, { type }] of tokens.entries()) {
      if (type === "table_open") start = at;
      if (type === "table_close") labelCellsIfProse(tokens.slice(start, at));
    }
  });
}

/** Accepts the empty anchors that TypeDoc writes. All other HTML is text. */
function typedocAnchors(md: MarkdownRenderer): void {
  const anchor = /<a id="[\w-]+"><\/a>/y;
  md.inline.ruler.before("html_inline", "typedoc-anchor", (state, isSilent) => {
    anchor.lastIndex = state.pos;
    const [html] = anchor.exec(state.src) ?? [];
    if (html === undefined) return false;
    if (!isSilent) state.push("html_inline", "", 0).content = html;
    state.pos += html.length;
    return true;
  });
}

/** VitePress compiles each page as a Vue template. Within `v-pre`, Vue does not evaluate `{{x}}`. */
function withoutTemplates(md: MarkdownRenderer): void {
  md.core.ruler.push("without-templates", ({ tokens, Token, inlineMode }) => {
    if (inlineMode) return;
    const open = new Token("page_open", "div", 1);
    open.attrSet("v-pre", "");
    tokens.unshift(open);
    tokens.push(new Token("page_close", "div", -1));
  });
}

/** Returns the anchor that GitHub gives a heading, which is the one that the pages link to. */
function slugify(heading: string): string {
  return heading
    .toLowerCase()
    .replace(/[^\p{L}\p{N}\s_-]/gu, "")
    .replaceAll(" ", "-");
}

export const MARKDOWN: MarkdownOptions = {
  // `<KEY>`, `{name}` and `:port:` are text.
  html: false,
  attrs: false,
  emoji: false,
  // An address such as http://localhost:9101 is an example, and no link.
  linkify: false,
  include: false,
  snippet: false,
  toc: false,
  anchor: { slugify },
  config(md) {
    md.use(languageTabs)
      .use(indentedCode)
      .use(diagrams)
      .use(proseTables)
      .use(typedocAnchors)
      .use(withoutTemplates);
  },
};
