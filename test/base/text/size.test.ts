import { expect, test } from "bun:test";
import { formatSize, parseSize } from "../../../src/base/text/size.ts";

test("sizes are written as etcd writes them", () => {
  const sizes = [0, 9, 10, 999, 1000, 1500, 20480, 2147483648, 8589934592, 82854982, 1e15];
  expect(sizes.map(formatSize)).toEqual(
    ["0 B", "9 B", "10 B", "999 B", "1.0 kB", "1.5 kB", "20 kB", "2.1 GB", "8.6 GB", "83 MB", "1.0 PB"],
  );
});

test("sizes are read with decimal and binary units", () => {
  const sizes = { "0": 0, "1000": 1000, "12B": 12, "500MB": 5e8, "2.1 gb": 2.1e9, "1.5KiB": 1536, "2Gi": 2 ** 31 };
  expect(Object.keys(sizes).map(parseSize)).toEqual(Object.values(sizes));
  const bad = ["", "-1", "GiB", "1iB", "2XB", "1e3", "1,000", "0.4", "9000PiB", "1GB "];
  expect(bad.filter((text) => parseSize(text) !== undefined)).toEqual([]);
});
