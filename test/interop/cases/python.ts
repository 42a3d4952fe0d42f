import { join } from "node:path";
import { executeOrThrow } from "../../processes/execute.ts";
import type { Case, Context } from "../context.ts";
import { PYTHON_CLIENTS } from "../python.ts";
import { INTEROP_DIRECTORY } from "../tools.ts";

const CLIENT_DIRECTORY = join(INTEROP_DIRECTORY, "clients", "python");

export const pythonGateway: Case = {
  name: "etcd3gw",
  about: "the Python package etcd3gw over the JSON gateway",
  nightly: "needs Python packages",
  needs: [PYTHON_CLIENTS],
  run: (context) => runScript(context, "gateway_client.py"),
};

export const pythonGrpc: Case = {
  name: "aetcd",
  about: "the Python package aetcd over grpcio",
  nightly: "needs Python packages",
  needs: [PYTHON_CLIENTS],
  run: (context) => runScript(context, "grpc_client.py"),
};

async function runScript(context: Context, script: string): Promise<string> {
  const server = await context.start("subject");
  const [host, port] = server.endpoint.split(":") as [string, string];
  const { stdout } = await executeOrThrow(PYTHON_CLIENTS.path, [join(CLIENT_DIRECTORY, script), host, port]);
  return `${stdout.trimEnd().split("\n").length} checks`;
}
