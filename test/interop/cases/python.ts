import { createHash } from "node:crypto";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { executeOrThrow } from "../../processes/execute.ts";
import { CACHE_DIRECTORY, INTEROP_DIRECTORY } from "../tools.ts";
import type { Case, Context } from "../context.ts";

const CLIENT_DIRECTORY = join(INTEROP_DIRECTORY, "clients", "python");
const ENVIRONMENT_DIRECTORY = join(CACHE_DIRECTORY, "python");
const INTERPRETER = join(ENVIRONMENT_DIRECTORY, "bin", "python");

export const pythonGateway: Case = {
  name: "etcd3gw",
  about: "the Python package etcd3gw over the JSON gateway",
  nightly: "needs Python packages",
  run: (context) => runScript(context, "gateway_client.py"),
};

export const pythonGrpc: Case = {
  name: "aetcd",
  about: "the Python package aetcd over grpcio",
  nightly: "needs Python packages",
  run: (context) => runScript(context, "grpc_client.py"),
};

async function runScript(context: Context, script: string): Promise<string> {
  const interpreter = await pythonWithClients();
  const server = await context.start("subject");
  const [host, port] = server.endpoint.split(":") as [string, string];
  const { stdout } = await executeOrThrow(interpreter, [join(CLIENT_DIRECTORY, script), host, port]);
  return `${stdout.trimEnd().split("\n").length} checks`;
}

/** Packages come from a registry, and are compiled to bytecode: minutes on a busy machine. */
const INSTALL_TIMEOUT_MS = 600_000;

let installing: Promise<string> | undefined;

/** The interpreter of a virtual environment with the pinned packages, which is made anew when their list changed. */
export function pythonWithClients(): Promise<string> {
  return installing ??= install();
}

async function install(): Promise<string> {
  const requirements = join(CLIENT_DIRECTORY, "requirements.txt");
  const stamp = createHash("sha256").update(readFileSync(requirements)).digest("hex");
  const stampPath = join(ENVIRONMENT_DIRECTORY, ".stamp");
  if (existsSync(stampPath) && readFileSync(stampPath, "utf8") === stamp) return INTERPRETER;
  console.error("installing the Python clients (once)...");
  rmSync(ENVIRONMENT_DIRECTORY, { recursive: true, force: true });
  const patience = { timeoutMs: INSTALL_TIMEOUT_MS };
  await executeOrThrow("python3", ["-m", "venv", ENVIRONMENT_DIRECTORY], patience);
  await executeOrThrow(INTERPRETER, ["-m", "pip", "install", "--quiet", "--requirement", requirements], patience);
  writeFileSync(stampPath, stamp);
  return INTERPRETER;
}
