import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { blocksOf, type PageOptions, runPage } from "../../docs/page.ts";
import { Authority } from "../../harness/certificates.ts";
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
  about: "every command of the pages on clusters, users and moving from etcd; the examples in Go and Python",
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
    // A page stops its own members when it ends, so a failure must wait for the others.
    for (const result of await Promise.allSettled([...runs, runPrograms(context)])) {
      if (result.status === "rejected") throw result.reason;
    }
  },
};

/** The recipes of docs/applications.md are functions. Each of these programs calls them, and prints what they have done. */
const GO_HEAD = `package main
import ("context"; "fmt"; "os"; clientv3 "go.etcd.io/etcd/client/v3"; "go.etcd.io/etcd/client/v3/concurrency")`;
const GO_TAIL = `var tokens []int64
func upload(_ context.Context, token int64) error { tokens = append(tokens, token); return nil }
func main() {
  ctx := context.Background()
  client, _ := clientv3.New(clientv3.Config{Endpoints: []string{"localhost:2379"}})
  fmt.Println(report(ctx, client), report(ctx, client), tokens[0] < tokens[1])
  running, stop := context.WithCancel(ctx)
  panic(follow(ctx, client, "go/", func(state map[string]string) {
    fmt.Println(state)
    if running.Err() != nil { os.Exit(0) }
    if len(state) == 0 { go register(running, client, "go/1", "host") } else { stop() }
  }))
}`;
const PYTHON_TAIL = `tokens = []
async def upload(token): tokens.append(token)
async def main():
    async with aetcd.Client("localhost", 2379) as client:
        await report(client)
        await report(client)
        print(tokens[0] < tokens[1])
        states = asyncio.Queue()
        following = asyncio.create_task(follow(client, b"python/", lambda state: states.put_nowait(dict(state))))
        print(await states.get())
        registering = asyncio.create_task(register(client, b"python/1", b"host"))
        print(await states.get())
        await client.revoke_lease((await client.get(b"python/1")).lease)
        print(await states.get())
        following.cancel()
        print(*await asyncio.gather(registering, return_exceptions=True))
asyncio.run(main())`;

/** Turns authentication on, so it is the last program. */
const LOGIN_TAIL = `stranger = etcd3gw.client("localhost", 2379)
etcd3gw.client = functools.partial(etcd3gw.client, port=int(sys.argv[1]))
for path, body in [("user/add", {"name": "root", "password": "secret"}), ("role/add", {"name": "root"}),
                   ("user/grant", {"user": "root", "role": "root"}), ("enable", {})]:
    stranger.post(stranger.get_url("/auth/" + path), json=body)
print(connect("127.0.0.1", "root", "secret").get("greeting"))`;

const PROGRAMS = [
  { page: "start", language: "go", output: "good morning\n" },
  { page: "start", language: "python", output: "good morning\n" },
  {
    page: "applications",
    language: "go",
    head: GO_HEAD,
    tail: GO_TAIL,
    output: "<nil> <nil> true\nmap[]\nmap[go/1:host]\nmap[]\n",
  },
  {
    page: "applications",
    language: "python",
    head: "import asyncio, aetcd, etcd3gw",
    tail: PYTHON_TAIL,
    output: "True\n{}\n{b'python/1': b'host'}\n{}\nthe lease has expired\n",
  },
  {
    page: "applications",
    language: "python",
    head: "import functools, sys, etcd3gw",
    tail: LOGIN_TAIL,
    output: "[b'good morning']\n",
  },
];

async function runPrograms(context: Context): Promise<void> {
  const file = (name: string) => join(context.directory, "certs", name);
  const authority = await Authority.create("authority");
  const { certificate, key } = await authority.issue("server", { names: ["127.0.0.1"] });
  mkdirSync(file(""));
  for (const [name, pem] of [["ca.crt", authority.certificate], ["server.crt", certificate], ["server.key", key]]) {
    writeFileSync(file(name!), pem!);
  }
  const [port, tlsPort] = [context.takePort(), context.takePort()];
  const urls = `http://127.0.0.1:${port},https://127.0.0.1:${tlsPort}`;
  const server = await context.start("subject", [
    ...["--listen-client-urls", urls, "--advertise-client-urls", urls],
    ...["--cert-file", file("server.crt"), "--key-file", file("server.key")],
  ], port);
  await executeOrThrow(programPath("etcdctl"), ["--endpoints", server.endpoint, "put", "greeting", "good morning"]);
  for (const { page, language, head = "", tail = "", output } of PROGRAMS) {
    const blocks = blocksOf(readFileSync(join(PROJECT_DIRECTORY, `docs/${page}.md`), "utf8"), language);
    const path = join(context.directory, `${page}.${language === "go" ? "go" : "py"}`);
    writeFileSync(path, [head, ...blocks, tail].join("\n").replaceAll("2379", `${port}`));
    const [program, ...args] = language === "go" ? ["go", "run"] : [PYTHON_CLIENTS.path];
    const directory = language === "go" ? INTEROP_DIRECTORY : context.directory;
    const { stdout } = await executeOrThrow(program!, [...args, path, `${tlsPort}`], { directory });
    if (stdout !== output) throw new Error(`${language} of docs/${page}.md prints ${JSON.stringify(stdout)}`);
  }
}
