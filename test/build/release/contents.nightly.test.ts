import { expect, test } from "bun:test";
import { billOfMaterials, findParts, licenceTexts } from "../../../src/build/release/contents.ts";

test("a release names what is inside the executable, with the text of every licence", async () => {
  const parts = await findParts();
  const names = parts.map(({ name }) => name);
  expect(names).toContain("hono");
  expect(names).toContain("bun");
  // This native library is embedded as a file.
  expect(names).toContain("@node-rs/crc32");
  // This package is bundled in the console.
  expect(names).toContain("preact");
  // Development dependencies are not included.
  expect(names).not.toContain("fast-check");

  const { components } = JSON.parse(billOfMaterials("0.1.0", new Date(0), parts));
  expect(components.map(({ name }: { name: string }) => name)).toEqual(names);
  const texts = await licenceTexts(parts);
  for (const { name, version } of parts) expect(texts).toContain(`\n## ${name} ${version}: `);
  // These are the licenses of JavaScriptCore, and of packages that come without a license text.
  expect(texts).toContain("GNU LIBRARY GENERAL PUBLIC LICENSE");
  expect(texts).toContain("\n## Apache-2.0\n");
});
