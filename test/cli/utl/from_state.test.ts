import { expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { writeStateFile } from "../../../src/cli/utl/from_state.ts";
import type { Console } from "../../../src/terminal/command_line/mod.ts";

test("an interrupt ends a restore whose source does not respond", async () => {
  const directory = mkdtempSync(join(tmpdir(), "keelson-from-state-"));
  let interrupt = (_code: number) => {};
  const onInterrupt: Console["onInterrupt"] = (listener) => {
    interrupt = listener;
    return () => {};
  };
  const readState = () => new Promise<never>(() => interrupt(130));
  const target = { console: { onInterrupt } as Console, bump: () => 0n, parent: () => expect.unreachable() };
  try {
    await expect(writeStateFile(join(directory, "state.db"), readState, target)).rejects.toThrow("interrupted");
    expect(readdirSync(directory)).toEqual([]);
  } finally {
    rmSync(directory, { recursive: true });
  }
});
