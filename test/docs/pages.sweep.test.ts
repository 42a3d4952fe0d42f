/** The shell commands of the pages that need only the executable. `test:interop` runs those of the others. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { freePorts } from "../harness/free_ports.ts";
import { builtExecutable } from "../runner/executable.ts";
import { blocksOf, runPage, sectionOf, versionsOf } from "./page.ts";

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

/** The check of a cluster with a secret. The quick start ends with such a cluster, so it runs there. */
function productionCheck(clientPort: number): string {
  const [check] = blocksOf(sectionOf(readFileSync("docs/clustering.md", "utf8"), "Production checklist"), "bash");
  expect(check).toStartWith("keelson doctor");
  // A reader sets no endpoint, and the default one names no scheme.
  return `export ETCDCTL_ENDPOINTS=127.0.0.1:${clientPort}\n${check}`;
}

// Built here, so that the build does not count against the first page's timeout.
builtExecutable();

const RUNS = PAGES.flatMap((page) => versionsOf(page).map((version) => [page, version] as const));

test.each(RUNS)("every command of %s works (%s)", async (page, version) => {
  let [clientPort, peerPort] = await freePorts(2) as [number, number];
  // With --cluster-peers, the client port is the one below the peer port.
  while (peerPort !== clientPort + 1) [clientPort, peerPort] = [peerPort, (await freePorts(1))[0]!];
  const after = page === "docs/start.md" ? productionCheck(clientPort) : "";
  const run = runPage(page, { version, clientPort, peerPort, after, timeoutMs: 100_000 });
  expect(await run).toBeUndefined();
});
