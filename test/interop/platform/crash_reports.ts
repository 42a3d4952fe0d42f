/**
 * `bun crash_reports.ts DIRECTORY`, in a network namespace of its own: crashes Windows' runtime under Wine, and checks when it
 * starts an upload. The address of Bun's service is replaced by that of a local server.
 */
import { deepStrictEqual, ok } from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fetchRuntime } from "../../../src/build/release/runtimes.ts";
import { sealRuntime } from "../../../src/build/runtime.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import { Process } from "../../processes/process.ts";
import { PROJECT_DIRECTORY } from "../../runner/mod.ts";
import { underWine, windowsPath } from "./wine.ts";

/** Both have the same length. */
const SERVICE = "https://bun.report";
const LOCAL = "http://127.0.0.1/r";

const directory = process.argv[2];
const [source, bun, sealed, program] = ["crash.js", "bun.exe", "sealed.exe", "program.exe"].map((name) =>
  join(directory, name)
);
using _server = Bun.serve({ hostname: "127.0.0.1", port: 80, fetch: () => new Response() });

const runtime = await fetchRuntime("bun-windows-x64");
runtime.write(LOCAL, runtime.indexOf(SERVICE));
ok(!runtime.includes(SERVICE));
writeFileSync(bun, runtime);
sealRuntime(runtime);
writeFileSync(sealed, runtime);
writeFileSync(source, 'require("bun:ffi").read.u8(8);');
await executeOrThrow(process.execPath, [
  ...["build", source, "--compile", "--target=bun-windows-x64", "--no-compile-autoload-bunfig"],
  ...[`--compile-executable-path=${sealed}`, `--outfile=${program}`],
]);

/** Wine's PowerShell sends nothing, so its start is the evidence. */
async function startsUpload(command: readonly string[], ...variables: string[]): Promise<boolean> {
  const wine = new Process(join(directory, `${crypto.randomUUID()}.log`)).launch(
    [...underWine(directory, ["WINEDEBUG=-all,trace+process", ...variables]), ...command],
    { inherited: { PATH: process.env.PATH } },
  );
  await wine.end;
  // Wine was ended before it saved its registry, so a second run there would lack the system's variables.
  rmSync(join(directory, "wine"), { recursive: true });
  ok(wine.log().includes(LOCAL), `the runtime has not reported a crash\n${wine.log()}`);
  return wine.log().includes("Invoke-RestMethod");
}

const withConfig = (path: string) => [windowsPath(bun), `--config=${windowsPath(path)}`, windowsPath(source)];
writeFileSync(join(directory, "empty.toml"), "");
deepStrictEqual({
  bun: await startsUpload(withConfig(join(directory, "empty.toml"))),
  checkout: await startsUpload([windowsPath(bun), windowsPath(source)]),
  package: await startsUpload(withConfig(join(PROJECT_DIRECTORY, "src/package/bunfig.toml"))),
  executable: await startsUpload([windowsPath(program)]),
  optedIn: await startsUpload([windowsPath(program)], "BUN_ENABLE_CRASH_REPORTING=1"),
}, { bun: true, checkout: false, package: false, executable: false, optedIn: true });
