import { readFileSync } from "node:fs";
import { join } from "node:path";
import { DEFAULT_WINDOW_SIZE } from "../../../src/transport/rpc/common/mod.ts";
import { execute } from "../../processes/execute.ts";
import type { Server } from "../process.ts";
import { programPath } from "../tools.ts";
import type { Case, Context } from "../context.ts";

/** Cases of h2spec that do not pass, each with the paragraph of RFC 9113 that allows what the server does. */
const EXCEPTIONS: Record<string, string> = {
  "http2/3.5: Sends invalid connection preface":
    "section 3.4: what is not HTTP/2 gets no GOAWAY; on this port it is answered as HTTP/1.1, with 400, and closed",
};

/**
 * Many checks open a stream, send an invalid frame on it, and expect an error. A short response can end the stream before
 * that frame arrives, and the server must then ignore it (RFC 9113, sections 5.1 and 8.1). A response that exceeds the flow
 * control window keeps the stream open until h2spec reads, which it does only after it has sent all its frames.
 */
const PATH = "/metrics";

export const h2spec: Case = {
  name: "h2spec",
  about: "the HTTP/2 and HPACK conformance suite on the client port",
  async run(context) {
    // One check opens more streams than the server announces, and is skipped without a limit.
    const server = await context.start("subject", ["--max-concurrent-streams=1000"]);
    await expectLargeResponses(server);
    const { failures, totals } = await runChecks(context, server);
    const unexpected = failures.filter((name) => !(name in EXCEPTIONS));
    const outdated = Object.keys(EXCEPTIONS).filter((name) => !failures.includes(name));
    if (unexpected.length > 0 || outdated.length > 0) {
      throw new Error([
        totals,
        ...unexpected.map((name) => `fails: ${name}`),
        ...outdated.map((name) => `passes now, so take it off the exceptions: ${name}`),
      ].join("\n"));
    }
    return `${totals}; ${Object.keys(EXCEPTIONS).length} by design`;
  },
};

async function expectLargeResponses(server: Server): Promise<void> {
  for (const method of ["GET", "POST"]) {
    const { byteLength } = await (await fetch(`http://${server.endpoint}${PATH}`, { method })).arrayBuffer();
    if (byteLength <= DEFAULT_WINDOW_SIZE) throw new Error(`${method} ${PATH} fits the window: ${byteLength} bytes`);
  }
}

/** Returns the checks that failed and h2spec's last line. */
async function runChecks(context: Context, server: Server) {
  const [host, port] = server.endpoint.split(":") as [string, string];
  const report = join(context.directory, "h2spec.xml");
  const { stdout } = await execute(
    programPath("h2spec"),
    ["--host", host, "--port", port, "--path", PATH, "--timeout", "3", "--junit-report", report],
    { timeoutMs: 600_000 },
  );
  return { failures: failedCases(readFileSync(report, "utf8")), totals: stdout.trimEnd().split("\n").at(-1)! };
}

/** The names ("section: description") of the cases in a JUnit report that failed. */
function failedCases(xml: string): string[] {
  const names: string[] = [];
  for (const [, attributes, body] of xml.matchAll(/<testcase ([^>]*)>(.*?)<\/testcase>/gs)) {
    if (!/<failure|<error/.test(body!)) continue;
    const value = (name: string) => new RegExp(`${name}="([^"]*)"`).exec(attributes!)?.[1] ?? "";
    names.push(`${value("package")}: ${value("classname")}`.replaceAll("&#34;", '"').replaceAll("&amp;", "&"));
  }
  return names;
}
