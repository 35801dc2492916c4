import { existsSync } from "node:fs";
import { type Browser, type BrowserContextOptions, chromium, type Page } from "playwright-core";
import * as assert from "uvu/assert";
import { lackOf } from "./needs.ts";

const BROWSER = "/usr/bin/chromium";
export const BROWSER_LACK: string | undefined = existsSync(BROWSER) ? undefined : lackOf(["chromium"]);
/** The browser logs these, though the page expects them. */
const REFUSALS = [403, 404, 412];

/** Starts Chromium. All names under `.test` resolve to loopback, and no outside name resolves. */
export function launchBrowser(): Promise<Browser> {
  const rules = "MAP *.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1";
  return chromium.launch({
    executablePath: BROWSER,
    args: ["--no-sandbox", "--no-proxy-server", `--host-resolver-rules=${rules}`],
  });
}

/** Opens the page in a browser, and fails when it asks for anything from elsewhere or has an error. */
export async function withPage(
  url: string,
  { expectedStatuses = [], ...options }: BrowserContextOptions & { expectedStatuses?: readonly number[] },
  body: (page: Page) => Promise<void>,
): Promise<void> {
  const expected = new RegExp(`responded with a status of (${[...REFUSALS, ...expectedStatuses].join("|")})`);
  const browser = await launchBrowser();
  try {
    const page = await browser.newPage(options);
    const complaints: string[] = [];
    page.on("pageerror", (error) => complaints.push(error.message));
    page.on(
      "console",
      (message) =>
        message.type() === "error" && !expected.test(message.text()) && complaints.push(message.text()),
    );
    page.on("request", (request) => {
      if (!request.url().startsWith(new URL(url).origin)) complaints.push(`asks for ${request.url()}`);
    });
    page.setDefaultTimeout(60_000);
    await page.goto(url);
    await body(page);
    assert.equal(complaints, []);
  } finally {
    await browser.close();
  }
}
