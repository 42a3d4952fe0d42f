import { expect, test } from "bun:test";
import fc from "fast-check";
import { ID_MAP_SLOTS_MAX, IdMap } from "../../src/base/id_map.ts";

test("an IdMap holds what a Map holds, also where ids collide or have more than 32 bits", () => {
  const ids = fc.tuple(fc.nat(20), fc.constantFrom(0, ID_MAP_SLOTS_MAX, 2 ** 31, 2 ** 47)).map(([a, b]) => a + b);
  fc.assert(fc.property(fc.array(fc.tuple(ids, fc.boolean()), { size: "large" }), (steps) => {
    const map = new IdMap<{ id: number }>();
    const model = new Map<number, { id: number }>();
    for (const [id, isAdded] of steps) {
      expect(map.get(id)).toBe(model.get(id)!);
      map.delete(id);
      model.delete(id);
      if (isAdded) map.add(model.set(id, { id }).get(id)!);
      expect(map.size).toBe(model.size);
    }
    expect(map.values()).toEqual([...model.values()].sort((a, b) => a.id - b.id));
  }));
});
