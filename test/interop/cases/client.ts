import { copyFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { CuttingProxy } from "../../client/cutting_proxy.ts";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import { Cluster } from "../cluster/cluster.ts";
import { type Case, type Context, expectMatch } from "../context.ts";
import type { ServerKind } from "../process.ts";
import { INTEROP_DIRECTORY, PROJECT_DIRECTORY } from "../tools.ts";

/** How often a check cuts its connections, without and with --long. */
const CUTS = 5;
const CUTS_LONG = 1000;

const bun = join(PROJECT_DIRECTORY, "node_modules/.bin/bun");
const deno = join(PROJECT_DIRECTORY, "node_modules/.bin/deno");

/** Our own client as npm installs it. (In Bun the same checks are unit tests, and in Chromium those of test/browser.) */
export const clientInNode: Case = {
  name: "client_node",
  about: "our npm package, installed from a tarball in Node: over Connect, and over gRPC to etcd",
  async run(context) {
    const result = await runAll(context, ["node"]);
    await checkExtraCa(context);
    return result;
  },
};

export const clientInDeno: Case = {
  name: "client_deno",
  about: "the same in Deno",
  release: "needs the packaged client, and its runtime is rare",
  run: (context) => runAll(context, [deno, "run", "-A"]),
};

async function runAll(context: Context, runtime: readonly string[]): Promise<string> {
  const { directory } = context;
  await installPackage(directory);
  const counts = await Promise.all([
    runChecks(context, runtime, "connect", "subject"),
    runChecks(context, runtime, "grpc", "etcd"),
  ]);
  return `${counts[0] + counts[1]} checks`;
}

/** The error about an unknown CA advises this variable for both modules. */
async function checkExtraCa(context: Context): Promise<void> {
  const cluster = await Cluster.start(context, ["subject"], { tls: "secret" });
  await cluster.issue("root", "certs");
  const program = `for (const module of ["keelson", "keelson/grpc"]) {
    await (await import(module)).connect("${
    cluster.members[0].url
  }").get("a").catch(({ message }) => console.log(message));
  }`;
  const options = { directory: context.directory, environment: { NODE_EXTRA_CA_CERTS: "certs/ca.crt" } };
  const { stdout } = await executeOrThrow("node", ["--input-type=module", "-e", program], options);
  expectMatch("calls without a user", stdout, /^(.*user name is empty.*\n){2}$/);
}

/** Makes the package and installs it as a user would, with the checks beside it. */
async function installPackage(directory: string): Promise<void> {
  await executeOrThrow(bun, [join(PROJECT_DIRECTORY, "src/build/client.ts"), join(directory, "package")]);
  const { stdout } = await executeOrThrow("npm", ["pack", "--silent", join(directory, "package")], { directory });
  writeFileSync(join(directory, "package.json"), '{ "type": "module" }');
  await executeOrThrow("npm", ["install", "--silent", "--offline", "--no-audit", `./${stdout.trim()}`], { directory });
  const checks = join(PROJECT_DIRECTORY, "test/client/checks.ts");
  await executeOrThrow(bun, ["build", checks, "--target", "browser", "--outfile", join(directory, "checks.js")]);
  copyFileSync(join(INTEROP_DIRECTORY, "clients/keelson/main.mjs"), join(directory, "main.mjs"));
}

/** Returns the number of checks. Throws an error that lists the failed ones. */
async function runChecks(
  context: Context,
  [program, ...args]: readonly string[],
  protocol: string,
  kind: ServerKind,
): Promise<number> {
  const server = await context.start(kind);
  const proxy = await CuttingProxy.start(Number(new URL(server.url).port));
  const control = createServer((_, response) => {
    proxy.cut();
    response.end();
  });
  await new Promise<void>((resolve) => control.listen(0, "127.0.0.1", resolve));
  const cutUrl = `http://127.0.0.1:${(control.address() as AddressInfo).port}`;
  const cuts = context.settings.isLong ? CUTS_LONG : CUTS;
  try {
    const { code, stdout, stderr } = await execute(
      program,
      [...args, "main.mjs", `${kind}, ${protocol}`, protocol, server.url, proxy.url, cutUrl, String(cuts)],
      { directory: context.directory, timeoutMs: 120_000 + 1000 * cuts },
    );
    const lines = stdout.trimEnd().split("\n");
    if (code === 0) return lines.length;
    throw new Error(`${lines.filter((line) => !line.startsWith("ok")).join("\n")}\n${stderr}`);
  } finally {
    control.close();
    proxy.close();
  }
}
