/** While `npm run docs` runs, copies each edited page, which VitePress then reloads. */
import { join, sep } from "node:path";
import { ROOT } from "../../tools/manifest.ts";
import { writeRepositoryPages } from "../pages/repository.ts";

/** The part of the development server's file watcher that is used here. */
interface Watcher {
  add(paths: string[]): unknown;
  on(event: "change", listener: (file: string) => void): unknown;
}

const MANUAL = join(ROOT, "docs");

export function followEdits(watcher: Watcher, logError: (message: string) => void): void {
  const watched = new Set<string>();
  // An edit can add a link, which makes another file a page.
  const copyAndWatch = (): void => {
    try {
      const files = writeRepositoryPages().filter((file) => !watched.has(file));
      for (const file of files) watched.add(file);
      watcher.add(files);
    } catch (error) {
      logError(String(error));
    }
  };
  // A new page of the manual needs no link.
  watcher.add([MANUAL]);
  watcher.on("change", (file) => {
    if (watched.has(file) || file.startsWith(MANUAL + sep)) copyAndWatch();
  });
  copyAndWatch();
}
