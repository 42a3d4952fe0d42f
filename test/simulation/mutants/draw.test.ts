import { expect, test } from "bun:test";
import { sourceOf, withChanges } from "./change.ts";
import { AREAS, mutantsIn, probeOf } from "./draw.ts";

// A source that does not load would fail its seed, and so count as a mutant that was caught.
test("every area has mutants, and the sources still parse with all their probes", () => {
  const transpiler = new Bun.Transpiler({ loader: "ts" });
  for (const area of AREAS) {
    const mutants = mutantsIn(area);
    expect(mutants.length).toBeGreaterThan(20);
    for (const [file, own] of Map.groupBy(mutants, ({ file }) => file)) {
      expect(() => transpiler.transformSync(withChanges(sourceOf(file), file, own.flatMap(probeOf))), file).not
        .toThrow();
    }
  }
});
