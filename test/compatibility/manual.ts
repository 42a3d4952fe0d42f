/** The pages of today's manual, and those of the last release after the upgrade steps of the intended breaks. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { BREAKS } from "./breaks.ts";
import { checkoutOf, type Version } from "./checkout.ts";

export function pageOf(page: string, version: Version): string {
  let text = readFileSync(join(checkoutOf(version), page), "utf8");
  if (version === "current") return text;
  for (const edit of BREAKS.flatMap(({ edits = [] }) => edits).filter((edit) => edit.page === page)) {
    if (!text.includes(edit.from)) {
      throw new Error(`breaks.ts: the released ${page} lacks ${JSON.stringify(edit.from)}`);
    }
    text = text.replaceAll(edit.from, () => edit.to);
  }
  return text;
}
