/** The gateway and the gRPC proxy beside etcd's, each in front of an etcd and of the server under test. */

import { join } from "node:path";
import { runTool } from "../../cli/tool.ts";
import { execute } from "../../processes/execute.ts";
import { Process } from "../../processes/process.ts";
import { type Case, type Context, expectEqual } from "../context.ts";
import type { Server } from "../process.ts";
import { programPath } from "../tools.ts";

type Kind = "etcd" | "ours";

export const proxies: Case = {
  name: "proxies",
  about: "gateway and grpc-proxy beside etcd's: the same clients through both, in front of both servers",
  async run(context) {
    await compareRefusals();
    const lanes = await Promise.all(
      (["etcd", "subject"] as const).flatMap((kind) =>
        (["etcd", "ours"] as const).map(async (proxy) => {
          const server = await context.start(kind);
          return { kind, proxy, seen: await useProxies(context, server, proxy) };
        })
      ),
    );
    for (const kind of ["etcd", "subject"]) {
      const [etcd, ours] = lanes.filter((lane) => lane.kind === kind);
      for (const [what, expected] of etcd.seen) {
        expectEqual(`${what}, in front of ${kind}`, expected, ours.seen.get(what)!);
      }
    }
    return `${lanes[0].seen.size} stories, ${REFUSALS.length} refusals`;
  },
};

/** Each line is one etcdctl command through the gRPC proxy. IDs that differ between runs are not compared. */
const COMMANDS: readonly (readonly [words: string, input?: string])[] = [
  ["put a 1"],
  ["put dir/1 one"],
  ["put dir/2 two"],
  ["get a -w json"],
  ["get a --consistency=s -w json"],
  ["get a --consistency=s -w json"],
  ["txn", 'value("a") = "1"\n\nput a 10\nget dir/ --prefix\n\nget a\n\n'],
  ["get a --consistency=s"],
  ["del dir/2 --prev-kv"],
  ["compaction 5"],
  ["get a --rev=3"],
  ["lease timetolive 7b"],
  ["lock name -- echo inside"],
  ["watch dir/1 --rev=2"],
  ["member list"],
  ["role add reader"],
  ["role grant-permission reader read dir/ --prefix"],
  ["user add guest:secret"],
  ["user grant-role guest reader"],
  ["user add root:secret"],
  ["user grant-role root root"],
  ["auth enable"],
  ["get dir/1 --user=guest:secret"],
  ["put dir/1 x --user=guest:secret"],
  ["get a --user=guest:secret"],
  ["auth disable --user=root:secret"],
];

async function useProxies(context: Context, server: Server, kind: Kind): Promise<Map<string, string>> {
  const seen = new Map<string, string>();
  const grpcPort = context.takePort();
  const grpc = await start(context, kind, grpcPort, [
    "grpc-proxy",
    "start",
    `--listen-addr=127.0.0.1:${grpcPort}`,
    `--advertise-client-url=127.0.0.1:${grpcPort}`,
    `--endpoints=${server.endpoint}`,
  ]);
  const gatewayPort = context.takePort();
  const gateway = await start(context, kind, gatewayPort, [
    "gateway",
    "start",
    `--listen-addr=127.0.0.1:${gatewayPort}`,
    // Nothing listens at the first endpoint.
    `--endpoints=http://127.0.0.1:${context.takePort()},${server.endpoint}`,
  ]);
  seen.set("through the gateway", await etcdctl(gateway, ["put", "through", "the gateway"]));
  for (const [words, input] of COMMANDS) {
    const number = `${seen.size}. `;
    seen.set(number + words, await etcdctl(grpc, words.split(" "), input));
  }
  for (const path of ["/health", "/proxy/health"]) {
    const response = await fetch(`http://${grpc}${path}`);
    seen.set(path, `${response.status} ${await response.text()}`);
  }
  const metrics = await (await fetch(`http://${grpc}/proxy/metrics`)).text();
  seen.set("/proxy/metrics", metrics.split("\n").filter((line) => /^# \w+ etcd_grpc_proxy/.test(line)).join("\n"));
  const ofServer = await (await fetch(`http://${grpc}/metrics`)).text();
  seen.set("/metrics", String(ofServer.includes("etcd_server_has_leader 1")));
  return seen;
}

/** Returns etcdctl's output without the endpoint. A watch is ended after a moment. */
async function etcdctl(endpoint: string, words: readonly string[], input = ""): Promise<string> {
  const isWatch = words[0] === "watch";
  const { code, stdout, stderr } = await execute(
    programPath("etcdctl"),
    ["--endpoints", endpoint, "--command-timeout", "10s", ...words],
    { input, timeoutMs: isWatch ? 2_000 : 60_000 },
  );
  const said = stderr.split("\n").filter((line) => !line.startsWith('{"level"')).join("\n");
  return `exit ${code}\n${stdout}\n${said}`.replaceAll(endpoint, "ENDPOINT");
}

async function start(context: Context, kind: Kind, port: number, args: readonly string[]): Promise<string> {
  const command = kind === "etcd" ? [programPath("server")] : context.settings.subject.split(/\s+/);
  const proxy = context.adopt(
    new Process(join(context.directory, `${kind}-${port}.log`)).launch([...command, ...args]),
  );
  await proxy.listensAt(port);
  return `127.0.0.1:${port}`;
}

/** Both programs must refuse these command lines. Keelson's error begins with etcd's, and may add to it. */
const REFUSALS: readonly string[] = [
  "gateway start --nonsense",
  "gateway start --retry-delay=soon",
  "gateway start --endpoints=nonsense",
  "gateway start --listen-addr=nonsense",
  "gateway start --listen-addr=127.0.0.1:2379 --endpoints=127.0.0.1:2379",
  "grpc-proxy start --resolver-prefix=x",
  "grpc-proxy start --resolver-ttl=5",
  "grpc-proxy start --resolver-prefix=x --resolver-ttl=5 --advertise-client-url=",
  "grpc-proxy start --auto-tls --self-signed-cert-validity=0",
  "grpc-proxy start --tls-min-version=TLS1.1",
  "grpc-proxy start --tls-max-version=9",
  "grpc-proxy start --tls-min-version=TLS1.3 --tls-max-version=TLS1.2",
  "grpc-proxy start --tls-min-version=TLS1.3 --listen-cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
];

async function compareRefusals(): Promise<void> {
  await Promise.all(REFUSALS.map(async (line) => {
    const words = line.split(" ");
    const { code, stdout, stderr } = await execute(programPath("server"), words);
    // etcd's log may follow the error text on the same line.
    const expected = `${stdout}\n${stderr}`.replace(/\{"level".*/g, "").trim().split("\n")[0];
    const { code: ourCode, out, error } = await runTool(words, { program: "keelson" });
    const ours = (out + error).split("\n")[0];
    if (code === ourCode && ours.startsWith(expected)) return;
    throw new Error(`etcd ${line}\n  etcd: exit ${code}, ${expected}\n  ours: exit ${ourCode}, ${ours}`);
  }));
}
