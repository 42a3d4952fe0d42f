import { fchmodSync, fstatSync } from "node:fs";
import type { Invocation } from "../../terminal/command_line/mod.ts";
import { newSecret } from "../../transport/tls/mod.ts";

const STANDARD_OUTPUT = 1;

export async function printNewSecret({ console }: Invocation): Promise<void> {
  try {
    // With `> secret`, the shell creates a file that all users can read, so restrict it to its owner. A file that
    // already has contents keeps the mode that its owner chose.
    const output = fstatSync(STANDARD_OUTPUT);
    if (output.isFile() && output.size === 0) fchmodSync(STANDARD_OUTPUT, 0o600);
  } catch {
    // The file belongs to another user, or the file system has no modes. Commands that read the file warn if it is
    // exposed.
  }
  console.out(`${newSecret()}\n`);
}
