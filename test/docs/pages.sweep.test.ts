/** The shell commands of the pages that need only the executable. `test:interop` runs those of the others. */
import { expect, test } from "bun:test";

import { builtExecutable } from "../runner/executable.ts";
import { clusterPorts, runPage, versionsOf } from "./page.ts";

const PAGES = [
  "README.md",
  "docs/start.md",
  "docs/concepts.md",
  "docs/consistency.md",
  "docs/browsers.md",
  "docs/http.md",
  "docs/protocols.md",
  "docs/maintenance.md",
  "docs/capacity.md",
  "docs/configuration.md",
];

// Built here, so that the build does not count against the first page's timeout.
builtExecutable();

const RUNS = PAGES.flatMap((page) => versionsOf(page).map((version) => [page, version] as const));

test.each(RUNS)("every command of %s works (%s)", async (page, version) => {
  const run = runPage(page, { version, ...await clusterPorts(), timeoutMs: 100_000 });
  expect(await run).toBeUndefined();
});
