/** Keeps the scroll position of each page, so that it is the same after Back. Lists keep their own, in rows.tsx. */

import type { RefObject } from "preact";
import { useLayoutEffect } from "preact/hooks";
import { Kept } from "./kept.ts";
import type { Route } from "./route.ts";

const PAGES_MAX = 100;
/** The elements that scroll: a whole screen, and the details beside a list. */
const SCROLLERS = [".main", ".split > .detail"];
/** After one of these events, the user decides where the page is. */
const GESTURES = ["wheel", "pointerdown", "keydown"];

/** The scroll offsets in pixels, by URL fragment and then by selector. */
const pages = new Kept<Map<string, number>>(PAGES_MAX);

export function usePagePosition(main: RefObject<HTMLElement | null>, { screen, hash }: Route): void {
  useLayoutEffect(() => main.current!.scrollTo(0, 0), [screen]);
  useLayoutEffect(() => {
    const offsets = pages.get(hash, () => new Map());
    // A page that is still loading is too short for its offset, so each offset waits until it has been reached.
    const waiting = new Map(offsets);
    const restore = () => {
      for (const [selector, offset] of waiting) {
        const element = document.querySelector(selector);
        element?.scrollTo({ top: offset });
        if (element !== null && Math.abs(element.scrollTop - offset) < 1) waiting.delete(selector);
      }
    };
    const note = ({ target }: Event) => {
      const element = target as Element;
      const selector = SCROLLERS.find((selector) => element.matches(selector));
      if (selector !== undefined && !waiting.has(selector)) offsets.set(selector, element.scrollTop);
    };
    const abort = new AbortController();
    const options = { capture: true, passive: true, signal: abort.signal };
    main.current!.addEventListener("scroll", note, options);
    for (const type of GESTURES) document.addEventListener(type, () => waiting.clear(), options);
    const observer = new MutationObserver(restore);
    observer.observe(main.current!, { childList: true, subtree: true });
    restore();
    return () => {
      abort.abort();
      observer.disconnect();
    };
  }, [hash]);
}
