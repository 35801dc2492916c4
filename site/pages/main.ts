/** The first step of `npm run docs` and `npm run docs -- build`: collects the pages that VitePress turns into the site. */
import { rmSync } from "node:fs";
import { writeApiPages } from "./api.ts";
import { PAGES } from "./paths.ts";
import { writeRepositoryPages } from "./repository.ts";

rmSync(PAGES, { recursive: true, force: true });
writeRepositoryPages();
await writeApiPages();
