import { test } from "bun:test";
import { runCacheModel } from "./cache_model.ts";

test.each(Array.from({ length: 20 }, (_, i) => 100 + i))(
  "a store with a small cache agrees with the model, seed %d",
  (seed) => {
    runCacheModel(seed, 3000);
  },
  120_000,
);
