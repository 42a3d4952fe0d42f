/** The contract of every object store (io/objects), as consecutive steps on an empty store. */
import { expect } from "bun:test";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import type { Objects } from "../../../src/io/objects.ts";

export async function expectContract(objects: Objects, { forbidsOverwrites = false } = {}): Promise<void> {
  const read = async (name: string, size?: number) => {
    const data = await objects.read(name, size);
    return data && utf8Text(data);
  };
  expect(await objects.list("")).toEqual([]);
  expect(await objects.folders("")).toEqual([]);
  expect(await read("a/none")).toBeUndefined();

  expect(await objects.create("a/log/0002-0003.log", utf8("second"))).toBe(true);
  expect(await objects.create("a/log/0001-0001.log", utf8("first"))).toBe(true);
  expect(await objects.create("b/base/1/piece & <more>.zst", utf8(""))).toBe(true);
  expect(await objects.create("top.json", utf8("{}"))).toBe(true);
  // An existing object is not overwritten.
  expect(await objects.create("a/log/0001-0001.log", utf8("other"))).toBe(false);
  expect(await read("a/log/0001-0001.log")).toBe("first");
  expect(await read("a/log/0001-0001.log", 2)).toBe("fi");
  expect(await read("a/log/0001-0001.log", 1000)).toBe("first");

  const names = async (prefix: string, after?: string) => (await objects.list(prefix, after)).map(({ name }) => name);
  expect(await names("a/log/")).toEqual(["a/log/0001-0001.log", "a/log/0002-0003.log"]);
  expect(await names("a/log/", "a/log/0001-0001.log")).toEqual(["a/log/0002-0003.log"]);
  expect((await objects.list("", "a/log/0001-0001.log", 2)).map(({ name }) => name))
    .toEqual(["a/log/0002-0003.log", "b/base/1/piece & <more>.zst"]);
  expect((await objects.list("a/", undefined, 1)).map(({ name }) => name)).toEqual(["a/log/0001-0001.log"]);
  expect(await read("b/base/1/piece & <more>.zst", 1)).toBe("");
  expect(await names("b/")).toEqual(["b/base/1/piece & <more>.zst"]);
  expect(await objects.folders("")).toEqual(["a", "b"]);
  expect(await objects.folders("a/")).toEqual(["log"]);

  const fault = await objects.replace("a/log/0001-0001.log", utf8("replaced")).catch(({ kind }) => kind);
  const expected = forbidsOverwrites ? ["refused", "first"] : [undefined, "replaced"];
  expect([fault, await read("a/log/0001-0001.log")]).toEqual(expected);

  await objects.remove("a/log/0001-0001.log");
  await objects.remove("a/log/0001-0001.log");
  expect(await names("a/")).toEqual(["a/log/0002-0003.log"]);
}
