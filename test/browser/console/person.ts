/** How a person uses a page, and the client that keeps writing meanwhile. */

import type { Locator, Page } from "playwright-core";
import type { Client } from "../../../src/client/mod.ts";
import { delay, until } from "../../harness/until.ts";

const WRITE_PAUSE_MS = 150;
/** At this pause between keys, several events arrive while a word is typed. */
export const SLOW_TYPING_MS = 100;
/** No screen has more stops of the Tab key than this. */
const TAB_STOPS_MAX = 60;

/** Replaces the text of a field, key by key. */
export async function typeInto(field: Locator, text: string, pauseMs = 0): Promise<void> {
  await field.waitFor();
  await field.press("Control+a");
  await field.press("Delete");
  await field.pressSequentially(text, { delay: pauseMs });
}

/** Presses Tab until `target` has the focus. */
export async function tabTo(page: Page, target: Locator): Promise<void> {
  await target.waitFor();
  for (let count = 0; count < TAB_STOPS_MAX; count++) {
    if (await target.evaluate((element) => element.matches(":focus"))) return;
    // In Firefox, Tab does not wrap around: the focus leaves the page after its last control.
    const goesBack = await target.evaluate((element) =>
      navigator.userAgent.includes("Firefox") && document.activeElement !== document.body &&
      (element.compareDocumentPosition(document.activeElement!) & Node.DOCUMENT_POSITION_FOLLOWING) !== 0
    );
    await page.keyboard.press(goesBack ? "Shift+Tab" : "Tab");
  }
  throw new Error(`Tab never reaches ${target}`);
}

/** The text of the first row that is wholly in view. */
export function topRow(list: Locator): Promise<string> {
  return list.evaluate((list) => {
    const { top } = list.getBoundingClientRect();
    const row = [...list.querySelectorAll(".row")].find((row) => row.getBoundingClientRect().top >= top - 1);
    return row?.querySelector(".mono, .number")?.textContent ?? "";
  });
}

/** Waits until the page shows neither an error nor the banner of an outage. */
export async function showsNoError(page: Page): Promise<void> {
  await page.locator(".problem, .bar.bad").first().waitFor({ state: "detached" });
}

/** A client that writes several times a second, and continues after an outage. */
export class Traffic implements AsyncDisposable {
  #count = 0;
  #isOver = false;
  readonly #ended: Promise<void>;

  constructor(etcd: Client, keyOf: (count: number) => string) {
    this.#ended = this.#write(etcd, keyOf);
  }

  async #write(etcd: Client, keyOf: (count: number) => string): Promise<void> {
    for (let count = 0; !this.#isOver; count++) {
      // The stories stop members on purpose, so a write may fail.
      const signal = AbortSignal.timeout(2000);
      await etcd.put(keyOf(count), String(count), { signal }).then(() => this.#count++, () => {});
      await delay(WRITE_PAUSE_MS);
    }
  }

  /** Resolves after this many further writes. */
  async writes(count: number): Promise<void> {
    const wanted = this.#count + count;
    await until(() => this.#count >= wanted, `${count} writes`, { timeoutMs: 60_000 });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true;
    await this.#ended;
  }
}
