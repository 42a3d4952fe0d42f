/** The shell commands of the pages that need only the executable. `test:interop` runs those of the others. */
import { expect, test } from "bun:test";
import { freePorts } from "../harness/free_ports.ts";
import { builtExecutable } from "../runner/executable.ts";
import { runPage } from "./page.ts";

const PAGES = [
  "README.md",
  "docs/start.md",
  "docs/concepts.md",
  "docs/consistency.md",
  "docs/browsers.md",
  "docs/http.md",
  "docs/protocols.md",
  "docs/maintenance.md",
  "docs/configuration.md",
];

// Built here, so that the build does not count against the first page's timeout.
builtExecutable();

test.each(PAGES)("every command of %s works", async (page) => {
  let [clientPort, peerPort] = await freePorts(2) as [number, number];
  // With --cluster-peers, the client port is the one below the peer port.
  while (peerPort !== clientPort + 1) [clientPort, peerPort] = [peerPort, (await freePorts(1))[0]!];
  const run = runPage(page, { clientPort, peerPort, timeoutMs: 100_000 });
  expect(await run).toBeUndefined();
});
