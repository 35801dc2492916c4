import type { Locator, Page } from "playwright-core";

const TABS_MAX = 100;

/** Operates a web page either with the mouse or with the keyboard alone. */
export class PageUser {
  private readonly page: Page;
  private readonly device: "mouse" | "keyboard";

  constructor(page: Page, device: "mouse" | "keyboard") {
    this.page = page;
    this.device = device;
  }

  async activate(control: Locator): Promise<void> {
    if (this.device === "mouse") return control.click();
    await this.tabTo(control);
    await this.page.keyboard.press("Enter");
  }

  press(name: string): Promise<void> {
    return this.activate(this.page.getByRole("button", { name, exact: true }));
  }

  async fill(label: string | RegExp, text: string): Promise<void> {
    const input = this.page.getByLabel(label, { exact: true });
    if (this.device === "mouse") return input.fill(text);
    await this.tabTo(input);
    await this.page.keyboard.press("ControlOrMeta+A");
    await this.page.keyboard.insertText(text);
  }

  async upload(name: string, buffer: Buffer): Promise<void> {
    const chooser = this.page.waitForEvent("filechooser");
    await this.activate(this.page.getByLabel("Upload a file"));
    await (await chooser).setFiles({ name, mimeType: "application/octet-stream", buffer });
  }

  sees(text: string | RegExp, within: string = "body"): Promise<void> {
    return this.page.locator(within).getByText(text).waitFor();
  }

  private async tabTo(control: Locator): Promise<void> {
    await control.waitFor();
    for (let tabs = 0; tabs < TABS_MAX; tabs++) {
      const key = await control.evaluate((target) => {
        const position = target.ownerDocument.activeElement.compareDocumentPosition(target);
        if (position === 0) return undefined;
        return position & target.DOCUMENT_POSITION_PRECEDING ? "Shift+Tab" : "Tab";
      });
      if (key === undefined) return;
      await this.page.keyboard.press(key);
    }
    throw new Error(`the Tab key does not reach ${control}`);
  }
}
