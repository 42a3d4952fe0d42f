/**
 * Seeds that fail because of a known limit. A change of the product or of the events can give a seed another course. If
 * the limit still holds then, search for a new seed with the same features.
 */
import { test } from "bun:test";
import { expectFailure } from "../../harness/known_limits.ts";
import { runInProcesses } from "../workers.ts";

test("a copy that writes to production's backup gets a member of production held", async () => {
  const world = { kind: "deployments", features: ["processes", "network", "restores", "backup"] } as const;
  const symptom = /a member is held, although no data is in conflict.* the backup at .* has replaced it/;
  console.log(
    await expectFailure("A copy writes to the original's backup", symptom, async () => {
      const [{ violations }] = await Array.fromAsync(runInProcesses(world, [10], 1));
      if (violations.length > 0) throw new Error(violations[0]);
    }),
  );
}, 600_000);
