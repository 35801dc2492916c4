/** The documentation site. `../pages/main.ts` collects its pages first. */
import { join } from "node:path";
import { defineConfig, type Plugin, type UserConfig } from "vitepress";
import { BUILD, HTML, PAGES } from "../pages/paths.ts";
import { followEdits } from "./follow-edits.ts";
import { MARKDOWN } from "./markdown.ts";
import { SIDEBAR, TOP_BAR } from "./navigation.ts";
import { SEARCH } from "./search.ts";

const followEditsPlugin: Plugin = {
  name: "follow-edits",
  configureServer: ({ watcher, config }) => followEdits(watcher, (message) => config.logger.error(message)),
};

const config: UserConfig = defineConfig({
  title: "Sundial",
  description: "A replicated key-value store that speaks Sun RPC, and the ONC RPC / XDR toolkit under it",
  srcDir: PAGES,
  outDir: HTML,
  cacheDir: join(BUILD, "cache"),
  // Without an icon, browsers request /favicon.ico.
  head: [["link", { rel: "icon", href: "data:," }]],
  // The pages link to the reader's own server.
  ignoreDeadLinks: "localhostLinks",
  markdown: MARKDOWN,
  themeConfig: {
    nav: TOP_BAR,
    sidebar: SIDEBAR,
    outline: [2, 3],
    search: { provider: "local", options: SEARCH },
  },
  // The search index is one large file, which loads at the first search.
  vite: { plugins: [followEditsPlugin], build: { chunkSizeWarningLimit: 4000 } },
});

export default config;
