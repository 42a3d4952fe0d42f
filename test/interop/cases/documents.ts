import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { blocksOf, type PageOptions, runPage } from "../../docs/page.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import type { Case, Context } from "../context.ts";
import { PYTHON_CLIENTS } from "../python.ts";
import { INTEROP_DIRECTORY, programPath, PROJECT_DIRECTORY } from "../tools.ts";

/** Pages that need clusters or etcd itself; `npm test` runs the commands of others. */
const PAGES: Readonly<Record<string, Partial<PageOptions>>> = {
  "docs/from-etcd.md": {},
  "docs/clustering.md": {},
  "docs/backup.md": {},
  "docs/rollback.md": {},
  "docs/tls.md": {},
  "docs/multi-tenancy.md": {},
  // The rest needs certificates.
  "docs/access-control.md": { before: "keelson --data-dir data 2> log &", blockCount: 2 },
};
const TIMEOUT_MS = 120_000;

export const documents: Case = {
  name: "documents",
  about: "every command of the pages on clusters, users and moving from etcd; the Go and Python of the first page",
  nightly: "needs Python packages",
  needs: [PYTHON_CLIENTS],
  async run(context) {
    const programs = { etcd: programPath("server"), etcdctl: programPath("etcdctl") };
    const runs = Object.entries(PAGES).map(([page, options]) =>
      runPage(page, {
        ...options,
        clientPort: context.takePort(),
        peerPort: context.takePort(),
        command: context.settings.subject,
        programs,
        timeoutMs: TIMEOUT_MS,
      })
    );
    await Promise.all([...runs, runPrograms(context)]);
  },
};

async function runPrograms(context: Context): Promise<void> {
  const server = await context.start("subject");
  const [, port] = server.endpoint.split(":") as [string, string];
  await executeOrThrow(programPath("etcdctl"), ["--endpoints", server.endpoint, "put", "greeting", "good morning"]);
  const text = readFileSync(join(PROJECT_DIRECTORY, "docs/start.md"), "utf8").replaceAll("2379", port);
  const commands = { go: ["go", "run"], python: [PYTHON_CLIENTS.path] };
  for (const [language, [program, ...args]] of Object.entries(commands)) {
    const path = join(context.directory, `example.${language === "go" ? "go" : "py"}`);
    writeFileSync(path, blocksOf(text, language).join("\n"));
    const { stdout } = await executeOrThrow(program!, [...args, path], { directory: INTEROP_DIRECTORY });
    if (stdout !== "good morning\n") throw new Error(`the example in ${language} prints ${JSON.stringify(stdout)}`);
  }
}
