import { join } from "node:path";
import { executeOrThrow } from "../../processes/execute.ts";
import { installOnce, stampOf } from "../../runner/cache.ts";
import { fromConda, onPath, type Requirement, runSetup } from "../../runner/mod.ts";
import { type Case, expectEqual } from "../context.ts";
import { CACHE_DIRECTORY, INTEROP_DIRECTORY } from "../tools.ts";
import { pythonWithClients } from "./python.ts";

const DIRECTORY = join(INTEROP_DIRECTORY, "clients", "http");
const JARS = join(CACHE_DIRECTORY, "okhttp");

const PHP = fromConda("php=8.5.4", "php");
const RUBY = fromConda("ruby=4.0.5", "ruby");
const OKHTTP: Requirement = {
  provide: () =>
    installOnce(JARS, stampOf(DIRECTORY, ["pom.xml"]), () => {
      runSetup(
        ["mvn", "--batch-mode", "--quiet", "dependency:copy-dependencies", `-DoutputDirectory=${JARS}`],
        DIRECTORY,
      );
    }),
};

/**
 * Each program reads lines "COUNT URL BODY" and posts them in order. It prints the first COUNT lines of each response, each
 * after the status.
 */
function clients(python: string): Record<string, string[]> {
  const java = ["java", "--class-path", join(JARS, "*"), "JavaClient.java"];
  return {
    "Java's HttpClient": [...java, "httpclient"],
    "OkHttp": [...java, "okhttp"],
    "curl": ["bash", "client.sh"],
    "curl --http2": ["bash", "client.sh", "--http2"],
    "requests": [python, "client.py", "requests"],
    "httpx": [python, "client.py", "httpx"],
    "Go's net/http": ["go", "run", "client.go"],
    "Node's fetch": ["node", "client.mjs"],
    "PHP": [PHP.path, "client.php"],
    "Ruby's Net::HTTP": [RUBY.path, "client.rb"],
  };
}

export const httpClients: Case = {
  name: "http_clients",
  about: "the HTTP clients of seven languages, with their defaults, get etcd's responses from the JSON gateway",
  release: "needs Java, Maven, PHP, Ruby and Python packages",
  needs: [...["java", "curl", "go", "node"].map(onPath), OKHTTP, PHP, RUBY],
  async run(context) {
    const all = Object.entries(clients(await pythonWithClients()));
    const servers = await context.startBoth();
    for (const [index, [name, [program, ...args]]] of all.entries()) {
      const [etcd, subject] = await Promise.all(servers.map(async ({ endpoint }) => {
        const input = requests(index + 1).map(([count, path, body]) =>
          `${count} http://${endpoint}/v3/${path} ${JSON.stringify(body)}\n`
        ).join("");
        const { stdout } = await executeOrThrow(program, args, { directory: DIRECTORY, input });
        return stdout.trimEnd().split("\n").map(normalized).join("\n");
      }));
      const statuses = etcd.split("\n").map((line) => line.slice(0, 3)).join(" ");
      expectEqual(`${name}: the statuses of etcd`, `${"200 ".repeat(10)}400 200`, statuses);
      expectEqual(name, etcd, subject);
    }
    return `${all.length} clients`;
  },
};

/** `id` keeps the keys and leases of the clients apart. The reads show what the writes have stored. */
function requests(id: number): [lineCount: number, path: string, body: object][] {
  const key = btoa(`lock ${id}`), large = btoa(`large ${id}`);
  const lock = (owner: string) => ({
    compare: [{ key, target: "CREATE", create_revision: 0 }],
    success: [{ request_put: { key, value: btoa(owner), lease: id } }],
  });
  return [
    [1, "lease/grant", { ID: id, TTL: 600 }],
    [1, "kv/txn", lock("first")],
    [1, "kv/txn", lock("second")],
    [1, "kv/range", { key }],
    [1, "lease/keepalive", { ID: id }],
    [2, "watch", { create_request: { key, start_revision: 1 } }],
    // Above 1 MiB, curl sends "Expect: 100-continue".
    [1, "kv/put", { key: large, value: btoa("0123456789".repeat(90_000)) }],
    [1, "kv/range", { key: large }],
    [1, "lease/revoke", { ID: id }],
    [1, "kv/put", {}],
    [1, "kv/range", { key }],
  ];
}

/** etcd varies the spaces in its JSON, and a long value is compared by its hash. */
function normalized(line: string): string {
  const shorten = (_: string, value: unknown) =>
    typeof value === "string" && value.length > 100 ? `${value.length} characters, hash ${Bun.hash(value)}` : value;
  return `${line.slice(0, 3)} ${JSON.stringify(JSON.parse(line.slice(4)), shorten)}`;
}
