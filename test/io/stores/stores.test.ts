import { expect, test } from "bun:test";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { ObjectsError } from "../../../src/io/objects.ts";
import { DirectoryObjects, SealedObjects } from "../../../src/io/stores/mod.ts";
import { SimulatedDisk } from "../../harness/simulated_disk.ts";
import { expectContract } from "./contract.ts";

async function directory(fault?: ConstructorParameters<typeof SimulatedDisk>[0]["fault"]) {
  let first = Infinity;
  const disk = new SimulatedDisk({
    seed: 1,
    // Counted from when the directory is there.
    fault: (operation) => {
      const number = operation.number - first + 1;
      return number > 0 ? fault?.({ ...operation, number }) : undefined;
    },
  });
  await disk.makeDirectory("root/store");
  await disk.syncDirectory(".");
  await disk.syncDirectory("root");
  first = disk.operationCount + 1;
  return { disk, objects: new DirectoryObjects(disk, "root/store", "test") };
}

test("a directory keeps what a store of objects promises, and so does one that is encrypted", async () => {
  await expectContract((await directory()).objects);
  const { disk, objects } = await directory();
  const sealed = new SealedObjects(objects, ["7".repeat(64)]);
  await expectContract(sealed);
  await sealed.create("secret", utf8("the password"));
  expect(utf8Text(disk.contents().get("root/store/secret")!)).not.toContain("password");
  await expect(new SealedObjects(objects, ["0".repeat(64)]).read("secret")).rejects.toThrow(
    "written with another key",
  );
  // An object that is moved to another name is refused.
  await disk.rename("root/store/secret", "root/store/other");
  await expect(sealed.read("other")).rejects.toThrow("cannot be decrypted");
});

test("a directory that is not there is not made: what should be mounted there is missing", async () => {
  const objects = new DirectoryObjects(new SimulatedDisk({ seed: 1 }), "root/store", "test");
  await expect(objects.create("a", utf8("1"))).rejects.toThrow("there is no directory root/store");
  await expect(objects.read("a")).rejects.toThrow("there is no directory root/store");
  await expect(objects.list("a/")).rejects.toThrow("there is no directory root/store");
  await expect(objects.folders("")).rejects.toThrow("there is no directory root/store");
});

test("a power loss at any operation leaves whole objects only", async () => {
  for (let last = 1;; last++) {
    const { disk, objects } = await directory(({ number }) => number === last ? "crash-after" : undefined);
    const stored = objects.create("a/b", utf8("whole"));
    const end = await Promise.race([stored.then(() => "stored"), disk.crashed.then(() => "crashed")]);
    const left = new DirectoryObjects(disk.crash({ seed: last }), "root/store", "test");
    const data = await left.read("a/b");
    if (end === "stored") {
      expect(utf8Text(data!)).toBe("whole");
      return;
    }
    if (data !== undefined) expect(utf8Text(data)).toBe("whole");
    expect((await left.list("")).every(({ name }) => name === "a/b")).toBe(true);
  }
});

test("a full disk is told from one that cannot be read", async () => {
  const { objects } = await directory(({ kind }) => kind === "sync" ? { fail: "ENOSPC" } : undefined);
  const error = await objects.create("a", utf8("1")).catch((error: unknown) => error);
  expect((error as ObjectsError).kind).toBe("full");
  expect(await objects.list("")).toEqual([]);
});

test("a directory lists in the order of whole names, from any name and up to any count", async () => {
  const { objects } = await directory();
  const names = ["a-b", "a.c/x", "a/b/c", "a/x", "a0", "b"];
  for (const name of names) await objects.create(name, utf8("1"));
  for (const after of ["", "a", "a/", "a/b", ...names]) {
    for (const countMax of [1, 2, 3, Infinity]) {
      const found = (await objects.list("", after, countMax)).map(({ name }) => name);
      expect(found).toEqual(names.filter((name) => name > after).slice(0, countMax));
    }
  }
});
