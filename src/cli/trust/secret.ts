import { fchmodSync, fstatSync } from "node:fs";
import { ExitCode, type Invocation } from "../../terminal/command_line/mod.ts";
import { newSecret } from "../../transport/tls/mod.ts";

const STANDARD_OUTPUT = 1;

export async function printNewSecret({ console }: Invocation): Promise<number> {
  try {
    // The shell creates the file of `> secret` readable by all. A file with contents keeps the mode that its owner
    // chose.
    const output = fstatSync(STANDARD_OUTPUT);
    if (output.isFile() && output.size === 0) fchmodSync(STANDARD_OUTPUT, 0o600);
  } catch {
    // The file belongs to another user, or the file system has no modes. Commands that read the file warn if it is
    // exposed.
  }
  console.out(`${newSecret()}\n`);
  return ExitCode.SUCCESS;
}
