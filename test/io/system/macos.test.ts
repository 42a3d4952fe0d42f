/** The disk as it is on macOS, over a library in C that stands in for the system's. */
import { expect } from "bun:test";
import { mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { diskWith } from "../../../src/io/system/disk.ts";
import { openMacLibc } from "../../../src/io/system/libc.ts";
import { openLibrary } from "../../../src/io/system/library.ts";
import { DriveFlusher } from "../../../src/io/system/macos/calls.ts";
import { until } from "../../harness/until.ts";
import { onPath, runSetup } from "../../runner/mod.ts";
import { testWith } from "../../runner/test_with.ts";

const { EIO, ENOSPC, ENOTSUP } = constants.errno;
/** A flush waits while the outcome is this. */
const STALLED = -1;

const SOURCE = `
#include <stdarg.h>
#include <unistd.h>
struct fstore { unsigned flags; int mode; long long offset, length, allocated; };
static _Atomic int outcome, flush_count, reserved_size;
static __thread int error;
int *__error(void) { return &error; }
int respond(int value) { return outcome = value; }
int flushes(void) { return flush_count; }
int reserved(void) { return reserved_size; }
int fcntl(int fd, int command, ...) {
  if (command == 51) for (flush_count++; outcome == ${STALLED};) usleep(1000);
  if (command == 42) {
    va_list rest;
    va_start(rest, command);
    struct fstore *store = va_arg(rest, struct fstore *);
    if (store->flags == 4 && store->mode == 3 && store->offset == 0) reserved_size += store->length;
    va_end(rest);
  }
  return (error = outcome) ? -1 : 0;
}`;

testWith([onPath("cc")], "on macOS space is reserved without writing, and a flush does not block", async () => {
  const directory = mkdtempSync(join(tmpdir(), "keelson-mac-"));
  const path = join(directory, "file");
  const library = join(directory, "system.so");
  try {
    writeFileSync(join(directory, "system.c"), SOURCE);
    runSetup(["cc", "-shared", "-fPIC", "-o", library, "system.c"], directory);
    const { respond, flushes, reserved } = await openLibrary(library, {
      respond: [["i32"], "i32"],
      flushes: [[], "i32"],
      reserved: [[], "i32"],
    });
    const disk = diskWith(await openMacLibc(library));
    const file = await disk.open(path, { write: true, create: true });

    for (const size of [32e6, 64e6, 1]) await file.allocate(size);
    expect([await file.size(), reserved()]).toEqual([64e6, 64e6]);
    expect(statSync(path).blocks).toBeLessThan(100);
    respond(ENOSPC);
    await expect(file.allocate(65e6)).rejects.toThrow("no space left on device");
    respond(ENOTSUP);
    await file.allocate(65e6);
    expect(await file.size()).toBe(65e6);

    respond(STALLED);
    const syncs = [file.syncData(), disk.syncDirectory(directory)];
    await until(() => flushes() === 1);
    expect(syncs.map((sync) => Bun.peek.status(sync))).toEqual(["pending", "pending"]);
    respond(0);
    await Promise.all(syncs);
    expect(flushes()).toBe(2);
    respond(ENOTSUP);
    await file.syncData();
    respond(EIO);
    expect(await file.syncData().catch(String)).toContain(`fdatasync ${path}: i/o error`);
    expect(await new DriveFlusher(`${library}.missing`).flush(0).catch(String)).toContain("system.so.missing");
    await file.close();
  } finally {
    rmSync(directory, { recursive: true });
  }
});
