import { expect, test } from "bun:test";
import { exactSize } from "../../../src/console/parts/format.ts";

test.each([
  [1, "1 B"],
  [10_000, "10 kB"],
  [500_000_000, "500 MB"],
  [2 ** 31, "2 GiB"],
  [1.5 * 2 ** 30, "1.5 GiB"],
  [1_234_567, "1234567 B"],
])("a field shows %i bytes as %s, so saving it changes nothing", (bytes, text) => expect(exactSize(bytes)).toBe(text));
