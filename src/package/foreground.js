import { spawn } from "node:child_process";
import { constants } from "node:os";
import process from "node:process";
import { isatty } from "node:tty";

/**
 * Runs a program in place of this one: with the same standard streams, signals and exit code.
 *
 * @param {string} program
 * @param {readonly string[]} args
 * @param {import("node:child_process").SpawnOptions} [options]
 * @returns {void}
 */
export function runInForeground(program, args, options = {}) {
  // Node.js, and npx before it, have replaced bytes that are not UTF-8 with U+FFFD, and cannot pass the originals on.
  const settings = Object.entries(process.env).filter(([name]) => /^(?:ETCD|KEELSON)/.test(name)).flat();
  if ([...process.argv.slice(2), ...settings].some((text) => text?.includes("\ufffd"))) {
    console.error(
      "keelson: an argument or a variable is not valid UTF-8, and Node.js cannot pass it on\n" +
        'Pass a value on standard input, write "\\xff" in a txn, or run the executable of the release.',
    );
    process.exit(1);
  }
  // The handlers are installed before the child starts. An early signal would otherwise end only this process.
  process.on("SIGTERM", () => child.kill("SIGTERM"));
  // A terminal signals the child itself, and a second signal would end a server without a clean shutdown.
  // On Windows these signals come only from a console.
  const hasTerminal = process.platform === "win32" || [0, 1, 2].some(isatty);
  for (const signal of /** @type {const} */ (["SIGINT", "SIGHUP"])) {
    process.on(signal, () => hasTerminal || child.kill(signal));
  }
  const child = spawn(program, args, { ...options, stdio: "inherit" });
  child.on("error", (error) => {
    console.error(`keelson: ${error.message}`);
    process.exit(1);
  });
  child.on("exit", (code, signal) => process.exit(signal === null ? code : 128 + constants.signals[signal]));
}
