import type { Page } from "playwright-core";
import { eventually } from "./eventually.ts";

export interface FollowedStream {
  /** Waits for at least `count` changes, and returns the values of all changes so far. */
  values(count: number): Promise<string[]>;
  /** Waits until the browser has opened the stream again. */
  reopened(): Promise<unknown>;
}

/** Opens an `EventSource` in a browser's page, and waits until its watch is established. */
export async function followInBrowser(page: Page, url: string): Promise<FollowedStream> {
  await page.evaluate(`new Promise((resolve) => {
    window.seen = [];
    window.source = new EventSource(${JSON.stringify(url)});
    source.addEventListener("ready", () => resolve());
    source.addEventListener("changes", ({ data }) => seen.push(...JSON.parse(data).changes.map(({ value }) => value)));
  })`);
  return {
    values: (count) =>
      eventually(`${count} changes arrive`, async () => {
        const seen = await page.evaluate<string[]>("seen");
        return seen.length >= count ? seen : undefined;
      }),
    reopened: () =>
      page.evaluate(`new Promise((resolve, reject) => {
        source.onopen = () => resolve();
        source.onerror = () => source.readyState === EventSource.CLOSED && reject(new Error("the EventSource gave up"));
        source.onerror();
      })`),
  };
}
