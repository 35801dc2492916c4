/** The documentation site. `../pages/main.ts` collects its pages first. */
import { join } from "node:path";
import { defineConfig, type Plugin, type UserConfig } from "vitepress";
import { ROOT } from "../../tools/manifest.ts";
import { BUILD, HTML, PAGES } from "../pages/paths.ts";
import { writeRepositoryPages } from "../pages/repository.ts";
import { MARKDOWN } from "./markdown.ts";
import { SIDEBAR, TOP_BAR } from "./navigation.ts";
import { SEARCH } from "./search.ts";

/** While `npm run docs` runs, copies each edited page, which VitePress then reloads. */
const followEdits: Plugin = {
  name: "follow-edits",
  configureServer({ watcher, config }) {
    const sources = [join(ROOT, "docs"), join(ROOT, "README.md")];
    watcher.add(sources).on("change", (file) => {
      if (!sources.some((source) => file.startsWith(source))) return;
      try {
        writeRepositoryPages();
      } catch (error) {
        config.logger.error(String(error));
      }
    });
  },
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
  vite: { plugins: [followEdits], build: { chunkSizeWarningLimit: 4000 } },
});

export default config;
