/** Uses everything of the real disk in the directory given, and prints what happened: the same on every runtime. */

import { DiskError } from "../../../src/io/disk.ts";
import { exchangeNames, systemDisk as disk } from "../../../src/io/system/mod.ts";

const root = process.argv[2];

async function failure(operation: Promise<unknown>): Promise<string> {
  try {
    await operation;
    return "no error";
  } catch (error) {
    return error instanceof DiskError ? `${error.code} | ${error.message.replaceAll(root, "ROOT")}` : String(error);
  }
}

async function main(): Promise<void> {
  await disk.makeDirectory(`${root}/a/b`);
  await disk.makeDirectory(`${root}/a/b`);
  await disk.syncDirectory(`${root}/a`);
  console.log("directory", JSON.stringify(await disk.stat(`${root}/a/b`)));
  console.log("missing", await disk.stat(`${root}/nothing`));

  const path = `${root}/a/b/file`;
  const file = await disk.open(path, { write: true, create: true, exclusive: true });
  await file.allocate(100_000);
  console.log("allocated", await file.size());
  const written = new Uint8Array(70_000).fill(7);
  await file.writeDurable(written, 10);
  // Issued without waiting: they take effect in this order.
  const data = new Uint8Array(4).fill(1);
  await Promise.all([file.write(data, 0), file.truncate(70_010), file.writeDurable(data, 4), file.syncData()]);
  const read = new Uint8Array(100);
  console.log("read", await file.read(read, 0), read.slice(0, 12).join(" "));
  console.log("read at the end", await file.read(read, 70_000), await file.read(read, 70_010));
  const later = new Uint8Array(100);
  console.log("read later", await file.readLater(later.subarray(1), 7), later.slice(0, 6).join(" "));
  // One buffer, since the memory for aligned reads is reused with it.
  const uncached = new Uint8Array(1000);
  for (const position of [0, 7, 69_632]) {
    console.log("read uncached", await file.readUncached!(uncached, position), uncached.slice(2, 4).join(" "));
  }
  file.advise?.("drop", 0, 70_010);
  file.advise?.("cache", 0, 70_010);
  // Not every file system can tell what is cached.
  const cached = new Uint8Array(100);
  const count = file.readCached(cached.subarray(1), 7);
  console.log("read cached", count === undefined || (count === 99 && cached.join() === later.join()));
  console.log("read cached at the end", file.readCached(cached, 70_010));

  const second = await disk.open(path, { write: true });
  console.log("locks", await file.tryLock(), await second.tryLock());
  await disk.rename(path, `${path}.renamed`);
  await file.writeDurable(data, 70_010);
  console.log("renamed", JSON.stringify(await disk.stat(`${path}.renamed`)), await disk.stat(path));
  const unfinished = Array.from({ length: 40 }, () => file.readLater(later, 0));
  await file.close();
  console.log("reads during close", ...new Set(await Promise.all(unfinished)), file.readCached(later, 0));
  console.log("lock after close", await second.tryLock());
  await second.close();
  await second.close();

  console.log(await failure(file.syncData()));
  console.log(await failure(disk.open(`${root}/nothing`)));
  console.log(await failure(disk.open(`${path}.renamed`, { write: true, create: true, exclusive: true })));
  console.log(await failure(disk.list(`${root}/nothing`)));
  console.log(await failure(disk.makeDirectory(`${path}.renamed/below`)));

  for (const name of ["b", "a", "c"]) {
    await (await disk.open(`${root}/a/${name}x`, { write: true, create: true })).close();
  }
  await disk.makeDirectory(`${root}/other`);
  await exchangeNames(`${root}/a`, `${root}/other`);
  console.log("exchanged", (await disk.list(`${root}/a`)).length, (await disk.list(`${root}/other`)).length);
  await exchangeNames(`${root}/a`, `${root}/other`);
  console.log(await failure(exchangeNames(`${root}/a`, `${root}/nothing`)));
  await disk.removeDirectory(`${root}/other`);
  console.log("list", (await disk.list(`${root}/a`)).join(" "));
  await disk.remove(`${root}/a/ax`);
  await disk.remove(`${root}/a/ax`);
  await disk.removeDirectory(`${root}/a`);
  await disk.removeDirectory(`${root}/a`);
  console.log("left", (await disk.list(root)).length);
}

await main();
