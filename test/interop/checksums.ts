/** Checks whether a member has loaded the native library for CRC-32C. */
import { strictEqual } from "node:assert/strict";
import type { Context } from "./context.ts";
import { memberFlags, Program } from "./forms.ts";
import { SLOW } from "./main_job.ts";

/** How often the member has logged that it cannot load the library. */
export function libraryWarningCount(member: Program): number {
  return member.log().split("cannot load the CRC-32C library").length - 1;
}

/** Starts a member with `command`, and throws unless it loads the library. */
export async function expectChecksumLibrary(context: Context, command: readonly string[]): Promise<void> {
  const member = new Program(context, [...command, ...memberFlags(context).flags]);
  strictEqual(await member.serves(SLOW), true, "the member does not start");
  strictEqual(libraryWarningCount(member), 0, "the member cannot load the library for CRC-32C");
  await member.stop();
}
