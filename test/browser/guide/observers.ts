/** The running programs of the guides, seen as their users see them: by a page's list, or a program's output. */

import type { Browser, Page } from "playwright-core";
import { Process } from "../../processes/process.ts";
import { APP_URL } from "../balancers/fleet.ts";

/** Values are trimmed, since the test pads some to make them large. */
export type Keys = Record<string, string>;

export interface Observer {
  /** Every map that it has shown, in order. */
  readonly shown: readonly Keys[];
  toString(): string;
}

export class Program extends Process implements Observer {
  get shown(): Keys[] {
    return this.logLines().filter((line) => line.startsWith("{") && line.endsWith("}"))
      .map((line) => JSON.parse(line, (_, value) => typeof value === "string" ? value.trim() : value));
  }
}

export class Tab implements Observer {
  readonly shown: Keys[] = [];
  readonly uncaught: Error[] = [];
  readonly page: Page;
  readonly #name: string;
  readonly #requests: string[] = [];

  /** Each tab has a context, and so connections, of its own. */
  static async open(browser: Browser, name: string): Promise<Tab> {
    const page = await browser.newPage({ ignoreHTTPSErrors: true });
    const tab = new Tab(page, name);
    await page.exposeFunction("report", (keys: Keys) => tab.shown.push(keys));
    await page.addInitScript(`new MutationObserver(() => report(Object.fromEntries(
      [...document.querySelectorAll("li")].map((item) => item.textContent.trim().split("="))
    ))).observe(document, { subtree: true, childList: true, characterData: true })`);
    await page.goto(`${APP_URL}/${name}/`);
    return tab;
  }

  private constructor(page: Page, name: string) {
    this.page = page;
    this.#name = name;
    page.setDefaultTimeout(60_000);
    page.on("pageerror", (error) => this.uncaught.push(error));
    page.on("request", (request) => this.#requests.push(request.url()));
  }

  toString(): string {
    return this.#name;
  }

  callCount(method: string): number {
    return this.#requests.filter((url) => url.endsWith(`/${method}`)).length;
  }

  async logIn(password: string): Promise<void> {
    await this.page.getByPlaceholder("Name").fill("ann");
    await this.page.getByPlaceholder("Password").fill(password);
    await this.page.getByRole("button", { name: "Log in" }).click();
  }

  async saveTitle(title: string): Promise<void> {
    await this.page.getByRole("button", { name: "Save", disabled: false }).waitFor();
    await this.page.getByLabel("Title").fill(title);
    await this.page.getByRole("button", { name: "Save" }).click();
  }

  shows(text: string): Promise<void> {
    return this.page.getByText(text).waitFor();
  }
}
