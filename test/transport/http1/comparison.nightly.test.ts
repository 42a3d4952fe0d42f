import { test } from "bun:test";
import { seeds } from "../../harness/seeds.ts";
import { compareServers, seenByNode } from "./comparison.ts";
import { generateInputs } from "./generated_requests.ts";

test.each(seeds([2, 3, 4, 5]))("node:http finds the same requests in the bytes of seed %d", async (seed) => {
  await compareServers(generateInputs(seed, 5000), seenByNode);
});
