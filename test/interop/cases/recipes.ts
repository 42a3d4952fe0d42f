/** The recipes of docs/languages.md for etcd's libraries, in programs that print what they see. */
import { deepStrictEqual } from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { blocksOf, sectionOf } from "../../docs/page.ts";
import { until } from "../../harness/until.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import { Process } from "../../processes/process.ts";
import { ProxiedNetwork } from "../../robustness/cluster/proxied_network.ts";
import { Random } from "../../robustness/context.ts";
import { Cluster } from "../cluster/cluster.ts";
import type { Case } from "../context.ts";
import { PYTHON_CLIENTS } from "../python.ts";
import { INTEROP_DIRECTORY, PROJECT_DIRECTORY } from "../tools.ts";

const GO = `package main
import ("context"; "errors"; "fmt"; "log"; "maps";  "os"; "os/signal"; "time"; "google.golang.org/grpc"; "google.golang.org/grpc/backoff"
  "go.etcd.io/etcd/client/pkg/v3/transport"; "go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
  clientv3 "go.etcd.io/etcd/client/v3"; "go.etcd.io/etcd/client/v3/concurrency")
RECIPES
var tokens []int64
var password = map[string]string{"go-late": "app", "go-3": "app"}[os.Args[1]]
func upload(_ context.Context, token int64) error { tokens = append(tokens, token); return nil }
func work(ctx context.Context, _ clientv3.Cmp, _ int64) error { fmt.Println("leads"); <-ctx.Done(); fmt.Println("yields"); return nil }
func show(state map[string]string) { fmt.Println(state["app/phase"], len(state)) }
func main() {
  ctx, name, all := context.Background(), os.Args[1], os.Args[2:]
  if run(ctx, all, report) == nil && run(ctx, all, report) == nil && tokens[0] < tokens[1] { fmt.Println("fenced") }
  for range 2 { run(ctx, all, func(ctx context.Context, c *clientv3.Client) error {
    ok, err := replace(ctx, c, name, "new", 0); if err == nil { fmt.Println("replaced", ok) }; return err }) }
  running, _ := signal.NotifyContext(ctx, os.Interrupt)
  go run(running, all, func(ctx context.Context, c *clientv3.Client) error { return register(ctx, c, "app/" + name, "host") })
  go run(ctx, all, func(ctx context.Context, c *clientv3.Client) error { return lead(ctx, c, name, work) })
  run(ctx, all, func(ctx context.Context, c *clientv3.Client) error { return follow(ctx, c, "app/", show) })
}`;

const PYTHON = `import sys
RECIPES
async def follow(client, prefix, use):
    result = await client.get_prefix(prefix)
    state = {kv.key: kv.value for kv in result}
    use(state)
    watch = await client.watch_prefix(prefix, start_revision=result.header.revision + 1)
    try:
        async for event in watch:
            state[event.kv.key] = event.kv.value
            if event.kind == aetcd.EventKind.DELETE:
                del state[event.kv.key]
            use(state)
    finally:
        await watch.cancel()
tokens = []
async def upload(token): tokens.append(token)
async def work(client, lock):
    print("leads")
    try: await asyncio.Future()
    finally: print("yields")
async def main(name, *endpoints):
    use_tls()
    for _ in range(2): await run(endpoints, hold, b"locks/report", report)
    if tokens[0] < tokens[1]: print("fenced")
    for _ in range(2): print("replaced", str(await run(endpoints, replace, name.encode(), b"new", 0)).lower())
    show = lambda state: print(state.get(b"app/phase", b"").decode(), len(state))
    await asyncio.gather(run(endpoints, register, b"app/" + name.encode(), b"host"),
                         run(endpoints, hold, b"leaders/worker", work), run(endpoints, follow, b"app/", show))
asyncio.run(main(*sys.argv[1:]))`;

/** Three times what the pings need. gRPC's own limits begin at a minute. */
const FAILOVER = { timeoutMs: 40_000 };

export const recipes: Case = {
  name: "recipes",
  about: "the manual's Go and Python, with TLS and a user, through a hang, a partition, restarts and lost leases",
  release: "takes two minutes",
  isTimed: true,
  needs: [PYTHON_CLIENTS],
  async run(context) {
    const network = await ProxiedNetwork.start(
      {
        random: new Random(1),
        takePort: () => context.takePort(),
        onEnd: (close) => void context.adopt({ stop: async () => await close(), logTail: () => "" }),
      },
      3,
      (member) => cluster.members[member].runningPid,
    );
    const cluster: Cluster = new Cluster(context, network.plans, {
      tls: "secret",
      users: { "app:app": ["readwrite a s"] },
    });
    const commands = await buildPrograms(cluster);
    const [first, second] = cluster.members;
    const flags = ["--secret-file", cluster.secretFile];
    await cluster.start();
    await cluster.issue("app", "certs");

    const launch = (command: string[], name: string) =>
      context.adopt(new Process(cluster.path(`${name}.log`)))
        .launch([...command, name, ...cluster.endpoints], { directory: context.directory });
    const groups = Object.entries(commands).map(([language, command]) =>
      [1, 2, 3].map((number) => launch(command, `${language}-${number}`))
    );
    const programs = groups.flat();
    const countOf = (group: Process[], line: string) =>
      group.flatMap((program) => program.logLines()).filter((one) => one === line).length;
    /** Every program sees the new value beside all registrations, and each language has one leader. */
    const check = async (phase: string, registeredCount = programs.length): Promise<void> => {
      const put = () => cluster.keelson("put", "app/phase", phase, "--endpoints", second.endpoint, ...flags);
      // A put is lost if it was forwarded to a leader that has just failed.
      await until(put, "a put", { retriesErrors: ["hang", "partition"].includes(phase) });
      await Promise.all(programs.map((program) => program.logs(`${phase} ${registeredCount + 1}\n`, FAILOVER)));
      for (const group of groups) {
        await until(() => countOf(group, "leads") - countOf(group, "yields") === 1, `one leader after the ${phase}`);
      }
    };

    for (const program of programs) {
      // Go's client logs its own warnings between the program's lines.
      const results = () => program.logLines().filter((line) => /^(fenced|replaced )/.test(line));
      await program.logs("replaced false\n");
      deepStrictEqual(results(), ["fenced", "replaced true", "replaced false"]);
    }
    await check("start");
    first.signal("SIGSTOP");
    await check("hang");
    first.signal("SIGCONT");
    // Python's programs, which would not notice, have left that member. Go's may have too, so one more starts.
    await network.isolate(0);
    await check("partition");
    const late = launch(commands.go, "go-late");
    await late.logs(`partition ${programs.length + 2}\n`, FAILOVER);
    await late.stop("SIGKILL");
    await network.heal();
    for (const member of cluster.members) await member.restart();
    await cluster.asRoot("del", "app/go-late");
    await check("restart");
    const yieldCounts = groups.map((group) => countOf(group, "yields"));
    for (const id of (await cluster.asRoot("lease", "list")).match(/^[0-9a-f]{16}$/gm)!) {
      // It may have expired meanwhile.
      await cluster.attempt("lease", "revoke", id, "--endpoints", second.endpoint, ...flags);
    }
    await until(() => groups.every((group, i) => countOf(group, "yields") > yieldCounts[i]), "the leaders yield");
    await check("revocation");
    const [[leaver], pythons] = groups;
    for (const program of pythons) await program.logs("RuntimeError: the lease has expired");
    leaver.signal("SIGINT");
    // The key must be deleted before its lease could expire.
    const isDeleted = async () => await cluster.asRoot("get", `app/${leaver}`) === "";
    await until(isDeleted, "a canceled registration is deleted", { timeoutMs: 15_000 });
    await check("cancellation", programs.length - 1);
  },
};

/** The command of each language's program. */
async function buildPrograms(cluster: Cluster): Promise<Record<string, string[]>> {
  const page = sectionOf(readFileSync(join(PROJECT_DIRECTORY, "docs/languages.md"), "utf8"), "etcd's client libraries");
  const [go, python, built] = ["main.go", "main.py", "main"].map((name) => cluster.path(name));
  writeFileSync(
    go,
    GO.replace("RECIPES", blocksOf(page, "go").join("\n")).replace(
      "TLS: tls,",
      '$& Username: "app", Password: password,',
    ),
  );
  writeFileSync(python, PYTHON.replace("RECIPES", blocksOf(page, "python").join("\n")));
  await executeOrThrow("go", ["build", "-o", built, go], { directory: INTEROP_DIRECTORY });
  return { go: [built], python: [PYTHON_CLIENTS.path, "-u", python] };
}
