import { expect, test } from "bun:test";
import { makeConfig } from "../../src/config/config.ts";
import { Settings } from "../../src/config/flags/mod.ts";
import { silentLogger } from "../../src/io/log.ts";
import { type FoundingParts, foundUnlessBackedUp } from "../../src/server/backup/mod.ts";

type Listing = "unreadable" | "empty" | "data";

/** A peer runs the cluster from the `runsFrom`th request on. Each read of the backup takes the next of `listings`. */
function found(runsFrom: number, listings: Listing[]): Promise<string> {
  const backup = {
    address: "s3://b",
    flags: [],
    state: "unknown",
    refresh() {
      const listing = listings.shift();
      if (listing === undefined) throw new Error("read too often");
      if (listing !== "unreadable") this.state = listing === "empty" ? "empty" : "present";
    },
  };
  const tasks = { sleep: () => Promise.resolve() };
  const parts = { config: makeConfig(new Settings()), backup, tasks, log: silentLogger, onWait: () => {} };
  let count = 0;
  const askPeers = () => Promise.resolve({ initial: [], ...++count >= runsFrom && { isRunning: true as const } });
  return foundUnlessBackedUp(parts as unknown as FoundingParts, askPeers).then(
    () => "starts",
    ({ message }) => message,
  );
}

test.each<[number, Listing[], string]>([
  [1, [], "starts"],
  [Infinity, ["empty"], "starts"],
  [Infinity, ["unreadable", "empty"], "starts"],
  [Infinity, ["unreadable", "data"], "holds data"],
  [2, ["data"], "starts"],
  [3, ["unreadable", "unreadable"], "starts"],
])("a peer that runs from request %d on, and a backup that is %j: %s", async (runsFrom, listings, outcome) => {
  expect([await found(runsFrom, listings), listings]).toEqual([expect.stringContaining(outcome), []]);
});
