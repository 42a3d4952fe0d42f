import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { blocksOf, type PageOptions, runPage, versionsOf } from "../../docs/page.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import type { Case, Context } from "../context.ts";
import { PYTHON_CLIENTS } from "../python.ts";
import { INTEROP_DIRECTORY, programPath, PROJECT_DIRECTORY } from "../tools.ts";

/** Pages that need clusters or etcd itself; a sweep runs the commands of others. */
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
const TIMEOUT_MS = 300_000;

export const documents: Case = {
  name: "documents",
  about: "every command of the pages on clusters, users and moving from etcd; the quick start's Go and Python",
  needs: [PYTHON_CLIENTS],
  async run(context) {
    const programs = { etcd: programPath("server"), etcdctl: programPath("etcdctl") };
    const runs = Object.entries(PAGES).flatMap(([page, options]) =>
      versionsOf(page).map((version) =>
        runPage(page, {
          version,
          ...options,
          clientPort: context.takePort(),
          peerPort: context.takePort(),
          command: context.settings.subject,
          programs,
          timeoutMs: TIMEOUT_MS,
        })
      )
    );
    // A page stops its own members when it ends, so a failure must wait for the others.
    for (const result of await Promise.allSettled([...runs, runPrograms(context)])) {
      if (result.status === "rejected") throw result.reason;
    }
  },
};

async function runPrograms(context: Context): Promise<void> {
  const port = context.takePort();
  const server = await context.start("subject", [], port);
  await executeOrThrow(programPath("etcdctl"), ["--endpoints", server.endpoint, "put", "greeting", "good morning"]);
  const page = readFileSync(join(PROJECT_DIRECTORY, "docs/start.md"), "utf8").replaceAll("2379", `${port}`);
  const programs = [["go", "start.go", "go", "run"], ["python", "start.py", PYTHON_CLIENTS.path]];
  for (const [language, name, program, ...args] of programs) {
    const path = join(context.directory, name);
    writeFileSync(path, blocksOf(page, language).join("\n"));
    const { stdout } = await executeOrThrow(program, [...args, path], { directory: INTEROP_DIRECTORY });
    if (stdout !== "good morning\n") throw new Error(`${language} of docs/start.md prints ${JSON.stringify(stdout)}`);
  }
}
