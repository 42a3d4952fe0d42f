/**
 * Each expected failure still occurs. A change of the product or of the events can give a seed another course. If the
 * limit still holds then, search for a new example. Otherwise remove the limit from the manual and from the simulation.
 */
import { expect, test } from "bun:test";
import { type Feature, FEATURES } from "./deployment/setup.ts";
import { EXPECTED_FAILURES, expectedFailuresIn } from "./expected_failures.ts";
import { runInProcesses } from "./workers.ts";

for (const [title, { example }] of Object.entries(EXPECTED_FAILURES)) {
  const { seed, features = Object.keys(FEATURES) as Feature[] } = example;
  test(`seed ${seed} of deployments still meets the known limit "${title}"`, async () => {
    const [{ coverage }] = await Array.fromAsync(runInProcesses({ kind: "deployments", features }, [seed], 1));
    expect(expectedFailuresIn(coverage)).toContain(title);
  }, 600_000);
}
