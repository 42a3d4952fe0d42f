import { expect, test } from "bun:test";
import { runInProcesses } from "../workers.ts";

test("a deployment has the same story every time, whatever ran before it", async () => {
  const world = { kind: "deployments", features: ["processes", "membership", "backup"] } as const;
  const [first, , second] = await Array.fromAsync(runInProcesses(world, [2, 3, 2], 1, true));
  expect(first.story.join("\n")).toContain("the faults have ended");
  expect(second.story.join("\n")).toBe(first.story.join("\n"));
}, 600_000);
