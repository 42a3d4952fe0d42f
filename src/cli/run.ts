import type { Environment } from "../config/mod.ts";
import { recoverBytes } from "./raw_arguments.ts";
import { findKeyTool, hasMemberFlags } from "./tool_root.ts";

/** What only the real process can do for a command. Either function may start the process again, and never return. */
export interface Host {
  /** The variables that are options for our runtime. Tools do not get them, since `lock` and `watch` would pass them on. */
  readonly addedVariables?: readonly string[];
  /** Is called before a member or a proxy starts. */
  prepareServer?(): void | Promise<void>;
  /** Is called once a member has read that it must lock its memory. */
  prepareMemoryLock?(): void;
}

/**
 * Runs the command and returns the exit code of the process. The server and the offline tools are imported only when
 * needed, because loading them takes longer than a whole `get`.
 *
 * `argv` is the name the program was called by, then its arguments.
 */
export async function run(
  argv: readonly string[],
  environment: Environment,
  host: Host = {},
): Promise<number> {
  try {
    [argv, environment] = recoverBytes(argv, environment);
  } catch (error) {
    (await import("../terminal/mod.ts")).print(2, `Error: ${(error as Error).message}\n`);
    return 1;
  }
  return await dispatch(argv, environment, host);
}

async function dispatch(argv: readonly string[], environment: Environment, host: Host): Promise<number> {
  const [program, ...args] = argv;
  const name = program.replace(/^.*[/\\]/, "").replace(/^(.*)\.exe$/i, (_, stem) => stem.toLowerCase());
  // etcd's image has no entry point, so its users name the program first: `docker run IMAGE etcd --name m1`.
  if (!name.startsWith("etcd") && /^(?:\/.*\/)?etcd(?:ctl|utl)?$/.test(args[0] ?? "")) {
    return await dispatch(args, environment, host);
  }
  // `dev`, `demo` and `keelson/testing` start their members as: __member -- DIRECTORY FLAGS.
  if (args[0] === "__member" && args.length > 2) {
    (await import("./orphan.ts")).endWithParent(args[2]);
    return await runServer(["keelson", ...args.slice(3)], environment);
  }
  if (hasMemberFlags(name, args)) {
    if (args[0] !== "--version") await host.prepareServer?.();
    return await runServer(argv, environment, host);
  }
  const tool = findKeyTool(name, args) ?? (await import("./tools.ts")).findTool(name, args);
  if (tool === undefined) return await runServer(argv, environment);
  if (tool.isServer) await host.prepareServer?.();
  return await (await import("./run_tool.ts")).runTool(tool, args, without(environment, host.addedVariables ?? []));
}

async function runServer(argv: readonly string[], environment: Environment, host: Host = {}): Promise<number> {
  return await (await import("../server/mod.ts")).run(argv, environment, host.prepareMemoryLock);
}

function without(environment: Environment, names: readonly string[]): Environment {
  // Avoid a copy, which would make the names case-sensitive on Windows. `names` is always empty there.
  if (names.length === 0) return environment;
  return Object.fromEntries(Object.entries(environment).filter(([name]) => !names.includes(name)));
}
