/** `bun ctrl_c.ts PID`: Ctrl-C in the console of that process, on Windows. Only a process of the same console can send it. */
import { ok } from "node:assert/strict";
import { openLibrary } from "../../../src/io/system/library.ts";

const CTRL_C_EVENT = 0;
const WHOLE_CONSOLE = 0;

const kernel = await openLibrary("kernel32.dll", {
  FreeConsole: [[], "i32"],
  AttachConsole: [["u32"], "i32"],
  SetConsoleCtrlHandler: [["u64", "i32"], "i32"],
  GenerateConsoleCtrlEvent: [["u32", "u32"], "i32"],
});
kernel.FreeConsole();
ok(kernel.AttachConsole(Number(process.argv[2])), "the process has no console");
// This process ignores it.
kernel.SetConsoleCtrlHandler(0n, 1);
ok(kernel.GenerateConsoleCtrlEvent(CTRL_C_EVENT, WHOLE_CONSOLE));
