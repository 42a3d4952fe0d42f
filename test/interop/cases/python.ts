import { join } from "node:path";
import { executeOrThrow } from "../../processes/execute.ts";
import type { Case, Context } from "../context.ts";
import { PYTHON_CLIENTS, pythonWith } from "../python.ts";
import { INTEROP_DIRECTORY } from "../tools.ts";

const CLIENT_DIRECTORY = join(INTEROP_DIRECTORY, "clients", "python");

export const pythonGateway: Case = {
  name: "etcd3gw",
  about: "the Python package etcd3gw over the JSON gateway",
  needs: [PYTHON_CLIENTS],
  run: (context) => runScript(context, "gateway_client.py"),
};

export const pythonGrpc: Case = {
  name: "aetcd",
  about: "the Python package aetcd over grpcio",
  needs: [PYTHON_CLIENTS],
  run: (context) => runScript(context, "grpc_client.py"),
};

const HTTPX = pythonWith("httpx", "httpx==0.28.1", "h2==4.3.0");

export const pythonHttpx: Case = {
  name: "http_httpx",
  about: "the Python package httpx gets the error of an upload that is refused early, on HTTP/2 and HTTP/1.1",
  needs: [HTTPX],
  run: (context) => runScript(context, "httpx_client.py", HTTPX, ["--http-keys"]),
};

export const pythonHttpxStreams: Case = {
  name: "http_httpx_streams",
  about: "httpx sends many uploads beside a watch on one HTTP/2 connection, and they wait for memory",
  needs: [HTTPX],
  run: (context) => runScript(context, "httpx_streams.py", HTTPX, ["--max-buffered-bytes=16MiB"]),
};

async function runScript(
  context: Context,
  script: string,
  python = PYTHON_CLIENTS,
  flags: string[] = [],
): Promise<string> {
  const server = await context.start("subject", flags);
  const [host, port] = server.endpoint.split(":") as [string, string];
  const { stdout } = await executeOrThrow(python.path, [join(CLIENT_DIRECTORY, script), host, port]);
  return `${stdout.trimEnd().split("\n").length} checks`;
}
