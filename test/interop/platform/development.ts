/** What a developer starts in a terminal and ends with Ctrl-C, and what a project's tests start. */
import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { mkdirSync, readdirSync } from "node:fs";
import { constants } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { KEELSON_VERSION } from "../../../src/base/version.ts";
import { until, within } from "../../harness/until.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import { PROJECT_DIRECTORY } from "../../runner/mod.ts";
import type { Context, Running } from "../context.ts";
import { memberFlags } from "../forms.ts";

const SLOW_MS = 120_000;
const IS_WINDOWS = process.platform === "win32";

export async function usePlaygrounds(context: Context, program: string): Promise<void> {
  const { flags, client } = memberFlags(context);
  const member = new Foreground(context, [program, ...flags, "--data-dir", join(context.directory, "data")]);
  await member.shows(/serving client traffic/);
  await expectConsole(client);
  strictEqual(await member.interrupt(), 130);
  await member.shows(/shutting down/);

  for (const [name, ready] of [["dev", /Serving at/], ["demo", /tolerates 1 failure\.[^]*succeeding/]] as const) {
    const port = context.takePort();
    const playground = new Foreground(context, [program, name, `--port=${port}`]);
    await playground.shows(ready);
    await expectConsole(`http://127.0.0.1:${port}`);
    strictEqual(await playground.interrupt(), 0);
    await portIsFreed(port);
    deepStrictEqual(readdirSync(playground.temporary).filter((entry) => entry.startsWith("keelson")), []);
  }
}

export async function useNpm(context: Context): Promise<void> {
  const [node, npm] = npmCommand();
  const { flags, client } = memberFlags(context);
  const start = new Foreground(context, [
    node,
    npm,
    "start",
    "--",
    ...flags,
    "--data-dir",
    join(context.directory, "d"),
  ]);
  await start.shows(/serving client traffic/);
  await expectConsole(client);
  await start.interrupt();
  await portIsFreed(Number(new URL(client).port));

  match((await executeOrThrow(node, ["src/package/keelson.js", "version"])).stdout, /Keelson Version/);
  const { outputs: [bundle] } = await Bun.build({
    entrypoints: [join(PROJECT_DIRECTORY, "src/package/testing/mod.ts")],
    target: "node",
  });
  // The module is two levels below the project, as in the package.
  const module = join(PROJECT_DIRECTORY, ".cache/testing/mod.js");
  await Bun.write(module, await bundle.text());
  const script = `
    import { existsSync } from "node:fs";
    import { startServer } from ${JSON.stringify(pathToFileURL(module))};
    const server = await startServer({ flags: ["--http-keys"] });
    await fetch(server.url + "/kv/a", { method: "PUT", body: "kept" });
    await server.members[0].kill();
    await server.members[0].start();
    const value = await (await fetch(server.url + "/kv/a")).text();
    await server.stop();
    console.log(JSON.stringify([value, existsSync(server.directory)]));`;
  const { stdout } = await executeOrThrow(node, ["--input-type=module"], { input: script });
  deepStrictEqual(JSON.parse(stdout), ["kept", false]);
}

/** The build itself checks that the type declarations compile. */
export async function installClient({ directory }: Context): Promise<void> {
  const [node, npm] = npmCommand();
  const archive = join(PROJECT_DIRECTORY, `dist/keelson-client-${KEELSON_VERSION}.tgz`);
  await executeOrThrow(node, [npm, "run", "build:client"]);
  await Bun.write(join(directory, "package.json"), "{}");
  await executeOrThrow(node, [npm, "install", "--offline", "--no-audit", archive], { directory });
  const input = 'console.log(typeof require("keelson").connect, typeof require("keelson/grpc").connect)';
  strictEqual((await executeOrThrow(node, [], { directory, input })).stdout, "function function\n");
}

function npmCommand(): [node: string, npm: string] {
  const { npm_node_execpath: node, npm_execpath: npm } = process.env;
  ok(node && npm, "start this test with npm");
  return [node, npm];
}

/** It tests the port by listening, because under Wine, Bun does not notice that a connection is refused. */
async function portIsFreed(port: number): Promise<void> {
  const listen = () => Bun.listen({ hostname: "127.0.0.1", port, exclusive: true, socket: { data() {} } });
  (await until(listen, `port ${port} is free`, { retriesErrors: true, pollMs: 200 })).stop();
}

async function expectConsole(url: string): Promise<void> {
  const page = await (await fetch(`${url}/console/`)).text();
  const script = /<script[^>]* src="([^"]+)"/.exec(page);
  ok(script, page);
  match((await fetch(new URL(script[1], `${url}/console/`))).headers.get("content-type")!, /javascript/);
}

/** A program with a process group of its own, or on Windows a console, so that Ctrl-C reaches only it and its children. */
class Foreground implements Running {
  readonly temporary: string;
  readonly #child: ChildProcess;
  /** The exit code, as a shell reports it. */
  readonly #exited: Promise<number>;
  #isRunning = true;
  #output = "";

  constructor(context: Context, [program, ...args]: readonly string[]) {
    this.temporary = join(context.directory, "tmp");
    mkdirSync(this.temporary, { recursive: true });
    const env = { ...process.env, TEMP: this.temporary };
    const child = this.#child = spawn(program, args, {
      cwd: PROJECT_DIRECTORY,
      env,
      detached: !IS_WINDOWS,
      windowsHide: true,
    });
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => this.#output += text);
    this.#exited = new Promise<number>((resolve) => {
      child.once("exit", (code, signal) => resolve(code ?? 128 + constants.signals[signal!]));
    }).finally(() => this.#isRunning = false);
    context.adopt(this);
  }

  async shows(text: RegExp): Promise<void> {
    await until(() => text.test(this.#output), `${text}`, { timeoutMs: SLOW_MS, pollMs: 200 });
  }

  /** Resolves to the exit code. */
  async interrupt(): Promise<number> {
    const pid = this.#child.pid!;
    if (IS_WINDOWS) await executeOrThrow(process.execPath, [join(import.meta.dirname, "ctrl_c.ts"), `${pid}`]);
    else process.kill(-pid, "SIGINT");
    return await within(SLOW_MS, this.#exited);
  }

  async stop(signal: NodeJS.Signals): Promise<void> {
    if (this.#isRunning) process.kill(IS_WINDOWS ? this.#child.pid! : -this.#child.pid!, signal);
    await this.#exited;
  }

  logTail(): string {
    return `${this.#output.slice(-1500)}\n`;
  }
}
