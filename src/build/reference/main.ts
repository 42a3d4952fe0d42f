/** `npm run generate:reference`: writes docs/reference. */

import { globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { CLIENT_MODULES } from "./client_page.ts";
import { declarationFiles, referencePages } from "./mod.ts";

/** Generates the pages, by file name. test/build/reference.test.ts compares them with the committed files. */
export async function currentPages(): Promise<Map<string, string>> {
  const contracts = globSync("proto/**/*.proto").sort().map((path) => readFileSync(path, "utf8"));
  return referencePages(contracts, await declarationFiles(CLIENT_MODULES));
}

if (import.meta.main) {
  mkdirSync("docs/reference", { recursive: true });
  for (const [name, text] of await currentPages()) writeFileSync(`docs/reference/${name}`, text);
}
