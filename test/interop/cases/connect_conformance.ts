import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import { judge, type Outcome, outcomesOf } from "../connectconformance/verdicts.ts";
import type { Case } from "../context.ts";
import { goProgram, INTEROP_DIRECTORY, programPath } from "../tools.ts";

const DIRECTORY = join(INTEROP_DIRECTORY, "connectconformance");

/** Left at their defaults: all three protocols, all kinds of method, HTTP/1.1 and 2, gzip, with and without TLS. */
const FEATURES = { supportsTlsClientCerts: true };

/** How a unary call reaches its method: through Connect's router, or past it. */
const ROUTES = ["router", "direct"];

export const connectConformance: Case = {
  name: "connect_conformance",
  about: "Connect's conformance suite judges Connect, gRPC and gRPC-Web on our listener, run from the sources",
  needs: [goProgram("connectconformance")],
  isTimed: true,
  async run({ directory }) {
    const module = await executeOrThrow("go", ["mod", "download", "-json", "connectrpc.com/conformance"], {
      directory: DIRECTORY,
    });
    const descriptors = join(directory, "descriptors.binpb");
    await executeOrThrow("npx", [
      "buf",
      "build",
      join(JSON.parse(module.stdout).Dir, "proto"),
      "--output",
      descriptors,
    ]);
    const results = [];
    for (const route of ROUTES) results.push(`${route}: ${judge(await runSuite(directory, descriptors, route))}`);
    return results.join("\n");
  },
};

async function runSuite(directory: string, descriptors: string, route: string): Promise<Outcome[]> {
  const outcomes = [];
  // The server's descriptors depend on the codec: see INLINE_REQUEST.
  for (const codec of ["CODEC_PROTO", "CODEC_JSON"]) {
    const config = join(directory, `${codec}.yaml`);
    writeFileSync(config, JSON.stringify({ features: { ...FEATURES, codecs: [codec] } }));
    const server = [process.execPath, join(DIRECTORY, "server.ts"), descriptors, codec, route];
    const flags = ["--mode", "server", "--conf", config, "--max-servers", "1", "--vv"];
    const { stdout, stderr } = await execute(programPath("connectconformance"), [...flags, "--", ...server], {
      timeoutMs: 400_000,
    });
    writeFileSync(join(directory, `${route}-${codec}.log`), stdout + stderr);
    outcomes.push(...outcomesOf(stdout));
  }
  return outcomes;
}
