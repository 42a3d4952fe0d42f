/**
 * ARCHITECTURE.md's rules on imports and system access in src, as a table and a checker. The checker reads sources from
 * a map, so that a test can give it bad ones.
 */

import { dirname, join, normalize } from "node:path";
import { lineNumber, readSource } from "./source_text.ts";

interface Rule {
  /** Modules it may import besides itself. */
  readonly imports: readonly string[];
  /** For some of those modules, the only file that it may import. */
  readonly onlyFile?: Readonly<Record<string, string>>;
  /** Packages it may import. Default: none. */
  readonly packages?: "any" | readonly string[];
  /** It may use `node:*`, timers, the clock, the process and the network; "browser": all but `node:*`. Default: false. */
  readonly isAtEdge?: boolean | "browser";
}

const PURE = [
  "cluster/raft",
  "state/mvcc",
  "state/lease",
  "state/auth",
  "cluster/membership",
  "state/watch",
  "state/keyspace",
];
const PROTOBUF = ["@bufbuild/protobuf"];

const RPC = ["transport/admission", "transport/rpc/call"];
const CLIENT = ["client", "client/grpc", "client/messages"];
const OBSERVABILITY = ["observability", "observability/log", "observability/prometheus"];
const TERMINAL = ["terminal", "terminal/command_line", "terminal/output"];

/** A part of `member` may import everything below the member, and the named other parts. */
function memberPart(...parts: string[]): Rule {
  const below = ["base", "io", ...RPC, "gen", "transport/wire", ...PURE, "state/apply", "storage", "cluster/peer"];
  return { imports: [...below, "replication", ...parts.map((part) => `member/${part}`)], packages: PROTOBUF };
}

/** Modules by folder. A subfolder with a row of its own has its own entry point (`mod.ts`). */
export const RULES: Readonly<Record<string, Rule>> = {
  base: { imports: [], packages: ["node:buffer", "@exodus/bytes"] },
  io: { imports: ["base"] },
  "transport/admission": { imports: ["base", "io"] },
  "transport/http1": { imports: ["base", "io", "transport/admission"], packages: ["node:buffer"] },
  "transport/wire": { imports: ["base", "gen", "transport/admission"] },
  "io/outbound": { imports: [], isAtEdge: true },
  "io/watched": { imports: ["base"], isAtEdge: true },
  "io/stores": {
    imports: ["base", "io", "io/outbound", "io/watched"],
    packages: [
      "aws4fetch",
      "@aws-sdk/credential-providers",
      "@smithy/core",
      "@rgrove/parse-xml",
      "@azure/core-rest-pipeline",
      "@azure/identity",
      "@azure/storage-blob",
    ],
    isAtEdge: true,
  },
  "io/system/clock": { imports: ["base", "io"], isAtEdge: true },
  "io/system/loader": { imports: ["base"], isAtEdge: true },
  "io/system/inherited": { imports: ["base"], packages: ["bun:ffi"], isAtEdge: true },
  "io/system": {
    imports: ["base", "io", "io/system/clock", "io/system/inherited", "io/system/loader"],
    packages: "any",
    isAtEdge: true,
  },

  "transport/tls": { imports: ["base", "io", "io/watched"], isAtEdge: true },
  "transport/tokens": { imports: ["base", "io", "io/outbound"], packages: ["jose"], isAtEdge: true },

  "cluster/raft": { imports: ["base"] },
  "state/mvcc": { imports: ["base"] },
  "state/lease": { imports: ["base"] },
  "state/auth": { imports: ["base"] },
  "cluster/membership": { imports: ["base"] },
  "cluster/autopilot": { imports: ["base", "cluster/membership"] },
  "state/watch": { imports: ["base", "state/mvcc"] },
  "state/keyspace": { imports: ["base", "state/mvcc", "state/lease", "state/auth", "state/watch"] },
  "state/apply": { imports: ["base", "transport/admission", "gen", "transport/wire", ...PURE], packages: PROTOBUF },

  storage: { imports: ["base", "io", "gen", "transport/wire", "cluster/raft"], packages: [...PROTOBUF, "node:buffer"] },
  "cluster/peer": {
    imports: ["base", "io", "gen", "transport/wire", "transport/http1", "cluster/raft", "cluster/membership"],
    packages: PROTOBUF,
  },
  replication: { imports: ["base", "io", "cluster/raft", "storage"], onlyFile: { storage: "storage/wal/mod.ts" } },
  "member/common": memberPart(),
  "member/database": memberPart("common"),
  "member/space": memberPart("common", "database", "inspection"),
  "member/integrity": memberPart("common", "database"),
  "member/cluster": memberPart("common", "database", "integrity"),
  "member/leadership": memberPart("common", "cluster"),
  "member/loop": memberPart("common", "database", "space", "cluster", "leadership"),
  "member/startup": memberPart("common", "database", "integrity", "cluster", "loop"),
  "member/leases": memberPart("common"),
  "member/tokens": memberPart("common"),
  "member/times": memberPart(),
  "member/inspection": memberPart("common"),
  "member/namespaces": memberPart("common", "space", "loop"),
  "member/facade": memberPart(
    "common",
    "space",
    "integrity",
    "cluster",
    "loop",
    "leases",
    "tokens",
    "inspection",
    "namespaces",
    "times",
  ),
  "member/stats": memberPart("common", "facade"),
  "member/provisioning": memberPart("common", "facade"),
  member: memberPart(
    "common",
    "database",
    "space",
    "integrity",
    "cluster",
    "leadership",
    "loop",
    "startup",
    "tokens",
    "inspection",
    "namespaces",
    "times",
    "facade",
    "stats",
    "provisioning",
  ),
  backup: {
    imports: [
      "base",
      "io",
      "cluster/raft",
      "state/mvcc",
      "cluster/membership",
      "cluster/autopilot",
      "storage",
      "member",
    ],
    packages: ["valibot"],
  },
  // The state is behind the member's facade: the api sees neither stores nor raft, the disk or a peer.
  api: {
    imports: ["base", "io", ...RPC, "gen", "transport/wire", "cluster/membership", "state/apply", "member"],
    packages: PROTOBUF,
  },

  "transport/rpc/call": { imports: ["base", "io", "transport/admission"], packages: PROTOBUF },
  "transport/rpc/common": { imports: [] },
  "transport/rpc/http2": { imports: ["base", "io", ...RPC, "transport/rpc/common"], isAtEdge: true },
  "transport/rpc/grpc": { imports: ["base", "io", ...RPC, "transport/rpc/http2"], isAtEdge: true },
  "transport/rpc/relay": { imports: ["base", "io", ...RPC] },
  "http/exchange": {
    imports: ["base", "io", ...RPC, "transport/http1", "transport/rpc/http2"],
    packages: ["hono"],
    isAtEdge: true,
  },
  "http/call": { imports: ["base", "io", ...RPC, "gen", "http/exchange"], isAtEdge: true },
  "http/routes": {
    imports: ["base", "io", "io/system/clock", ...RPC, "gen", "transport/http1", "api", "http/exchange", "http/call"],
    packages: "any",
    isAtEdge: true,
  },
  "http/app": {
    imports: ["base", "io", ...RPC, "http/exchange", "http/call", "http/routes"],
    packages: "any",
    isAtEdge: true,
  },
  http: {
    imports: [
      ...["base", "io", "io/system", ...RPC, "transport/http1", "transport/rpc/http2", "transport/rpc/grpc"],
      ...["transport/rpc/relay", "http/exchange", "http/call", "http/routes", "http/app"],
    ],
    packages: ["hono"],
    isAtEdge: true,
  },
  // The console is a web page and an ordinary client, so it imports nothing of the server.
  console: {
    imports: ["base", "client", "client/messages", "client/kubernetes", "client/rollback", "client/inspect"],
    packages: "any",
    isAtEdge: "browser",
  },
  "client/rollback": { imports: ["base", "client", "client/messages"], isAtEdge: "browser" },
  "client/inspect": {
    imports: ["base", "client", "client/messages", "client/kubernetes"],
    packages: ["diff"],
    isAtEdge: "browser",
  },
  "client/kubernetes": { imports: ["base"], isAtEdge: "browser" },
  client: { imports: ["base", "client/messages", "client/messages/gen/paths"], isAtEdge: "browser" },
  "client/messages": { imports: ["base"] },
  "client/messages/gen/paths": { imports: [] },
  "client/grpc": {
    imports: ["base", "client", "client/messages", "client/messages/gen/paths", "transport/rpc/common"],
    isAtEdge: true,
  },
  "server/proxy/tcp": { imports: ["base", "io"] },
  "server/proxy/grpc": {
    imports: ["base", "io", ...RPC, "gen", "transport/wire", "api", "client", "client/messages"],
    packages: PROTOBUF,
  },

  "terminal/command_line": { imports: ["base", "io"], packages: "any", isAtEdge: true },
  "terminal/output": {
    imports: ["base", "client", "client/messages", "client/kubernetes", "terminal/command_line"],
    packages: "any",
    isAtEdge: true,
  },
  terminal: { imports: ["base", "terminal/command_line"], isAtEdge: true },
  "observability/prometheus": { imports: ["base"] },
  "observability/log": { imports: ["base", "io", "io/system", "terminal"], packages: "any", isAtEdge: true },
  observability: {
    imports: [
      "base",
      "io",
      "io/system",
      ...RPC,
      "transport/tls",
      "transport/wire",
      "cluster/membership",
      "cluster/peer",
      "member",
      "api",
      "http",
      "observability/log",
      "observability/prometheus",
    ],
    packages: "any",
    isAtEdge: true,
  },
  config: {
    imports: [
      "base",
      "io",
      "io/system",
      "transport/admission",
      "transport/tls",
      "transport/tokens",
      "cluster/membership",
      "member",
      ...OBSERVABILITY,
      "terminal/command_line",
    ],
    packages: "any",
    isAtEdge: true,
  },
  "config/discovery": {
    imports: ["base", "io", "io/system/clock", "transport/tls", "cluster/membership", ...CLIENT, "config"],
    isAtEdge: true,
  },
  "connection/remedies": { imports: ["base"] },
  connection: {
    imports: [
      "base",
      "io",
      "io/system/clock",
      "transport/tls",
      ...CLIENT,
      ...TERMINAL,
      "config/discovery",
      "connection/remedies",
    ],
    isAtEdge: true,
  },
  "server/backup": {
    imports: [
      "base",
      "io",
      "io/system",
      "member",
      "backup",
      "config",
      "observability/prometheus",
      "cluster/autopilot",
      "cluster/membership",
    ],
    packages: ["valibot"],
    isAtEdge: true,
  },
  server: {
    imports: [
      ...[
        "base",
        "io",
        "io/system",
        ...RPC,
        "transport/tls",
        "transport/tokens",
        "state/keyspace",
        "cluster/membership",
        "storage",
        "cluster/peer",
        "member",
        "api",
      ],
      ...[
        "transport/rpc/relay",
        "http",
        ...CLIENT,
        ...TERMINAL,
        ...OBSERVABILITY,
        "config",
        "config/discovery",
        "connection",
        "server/backup",
        "cluster/autopilot",
      ],
    ],
    packages: "any",
    isAtEdge: true,
  },
  "package/local": { imports: [], isAtEdge: true },
  package: { imports: [], isAtEdge: true },
  "package/testing": { imports: ["package/local", "package"], isAtEdge: true },
  cli: {
    imports: [
      ...[
        "base",
        "io",
        "io/system",
        "io/system/clock",
        "io/stores",
        "io/outbound",
        ...RPC,
        "transport/tls",
        "gen",
        ...PURE,
        "state/apply",
        "storage",
        "cluster/peer",
        "member",
      ],
      ...["backup", "api", "http", ...CLIENT, "server/proxy/tcp", "server/proxy/grpc", ...TERMINAL, ...OBSERVABILITY],
      ...["config", "config/discovery", "connection", "server/backup", "server", "package/local", "client/rollback"],
      ...["client/inspect", "client/kubernetes"],
    ],
    packages: "any",
    isAtEdge: true,
  },
  "build/reference": {
    imports: [
      "base",
      "io",
      "transport/rpc/call",
      "api",
      "http",
      ...TERMINAL,
      ...OBSERVABILITY,
      "config",
      "connection",
      "connection/remedies",
      "server/backup",
      "server",
      "cli",
    ],
    isAtEdge: true,
  },
  build: { imports: ["base", "build/reference", "io/system", "package"], packages: "any", isAtEdge: true },
  restart: { imports: ["io/system/inherited", "io/system/loader"], isAtEdge: true },
  main: { imports: ["restart", "cli"], isAtEdge: true },
};

/** The globals that give system access without an import. */
const GLOBALS = [
  /\b(?:set|clear)(?:Timeout|Interval|Immediate)\b/,
  // `Date` may format and parse a given time. These forms read the clock.
  /\bnew Date\b(?!\([^)])|(?<!new )\bDate\s*(?:\(|\.\s*now\b)/,
  /\bperformance\s*\./,
  /\bprocess\s*\./,
  /\bcrypto\s*\.\s*(?:subtle|getRandomValues|randomUUID)\b/,
  /\bMath\s*\.\s*random\b/,
  /\bfetch\s*\(/,
  /\bconsole\s*\./,
  /\b(?:Bun|Deno)\s*\./,
  /\bglobalThis\b/,
];

/** Folders that serve clients, and so ask a facade or the member instead of looking at the state. */
const OUTSIDE = /^(?:api|http|transport|config|observability|server|cli)\/(?!utl\/)/;

/** Places where code outside reads a member's state itself. Its fields are there for tests that compare members. */
export function checkStateReads(files: ReadonlyMap<string, string>): string[] {
  const offences: string[] = [];
  for (const [path, source] of files) {
    if (!OUTSIDE.test(path)) continue;
    const { codeOnly } = readSource(source);
    for (const { index, 0: name } of codeOnly.matchAll(/\b(?:keyspace|membership)\b/g)) {
      offences.push(`src/${path}:${lineNumber(codeOnly, index)}: ask the member or its facade, not the ${name}`);
    }
  }
  return offences;
}

/** The folder of generated code. */
const GENERATED = "gen";
/** Field numbers, enum values and types. They import nothing, so every module may import them. */
const GENERATED_CONSTANTS = "gen/fields/";

/** `files` maps paths below src ("base/bytes.ts") to sources. Returns one line per offence, with path and line number. */
export function checkImports(files: ReadonlyMap<string, string>): string[] {
  const offences: string[] = [];
  for (const [path, source] of files) {
    const module = moduleOf(path);
    if (module === GENERATED) continue;
    const rule = RULES[module];
    if (rule === undefined) {
      offences.push(`src/${path}: the module "${module}" has no rule in test/tidy/import_rules.ts`);
      continue;
    }
    const { withoutComments, codeOnly } = readSource(source);
    const lines = source.split("\n");
    const report = (line: number, why: string) =>
      offences.push(`src/${path}:${line}: ${why}: ${lines[line - 1].trim()}`);

    for (const { specifier, line } of importsOf(withoutComments, codeOnly)) {
      const why = judge(path, module, rule, specifier, files);
      if (why !== undefined) report(line, why);
    }
    if (rule.isAtEdge) continue;
    for (const pattern of GLOBALS) {
      for (const match of codeOnly.matchAll(new RegExp(`(?<![.#$\\w])(?:${pattern.source})`, "g"))) {
        report(lineNumber(codeOnly, match.index), `only the edge may touch the machine (${match[0].trim()})`);
      }
    }
  }
  return offences;
}

/**
 * Groups of files that import each other, in a line each: none of them can be read, tested or moved without the others.
 * Types count, too.
 */
export function checkCircles(files: ReadonlyMap<string, string>): string[] {
  const imports = new Map([...files].map(([path, source]) => {
    const { withoutComments, codeOnly } = readSource(source);
    const specifiers = importsOf(withoutComments, codeOnly).map(({ specifier }) => specifier);
    return [
      path,
      specifiers.filter((each) => each.startsWith(".")).map((each) => normalize(join(dirname(path), each))),
    ];
  }));
  const reachable = new Map([...files.keys()].map((path) => [path, reachableFrom(path, imports)]));
  const circles = [...files.keys()].filter((path) => reachable.get(path)!.has(path)).map((path) =>
    [...reachable.get(path)!].filter((other) => reachable.get(other)!.has(path)).sort().join(", ")
  );
  return [...new Set(circles)].sort().map((circle) => `these files import each other: ${circle}`);
}

function reachableFrom(start: string, imports: ReadonlyMap<string, readonly string[]>): Set<string> {
  const reached = new Set<string>();
  const left = [start];
  for (let path = left.pop(); path !== undefined; path = left.pop()) {
    for (const next of imports.get(path) ?? []) {
      if (reached.has(next) || !imports.has(next)) continue;
      reached.add(next);
      left.push(next);
    }
  }
  return reached;
}

/** Static imports and re-exports, types included, and dynamic imports; not what a string says. */
function importsOf(code: string, codeOnly: string): { specifier: string; line: number }[] {
  const found: { specifier: string; line: number }[] = [];
  const pattern =
    /\b(?:import|export)\b[^;"'`]*?\bfrom\s*(["'])(.+?)\1|\bimport\s*(["'])(.+?)\3|\bimport\s*\(\s*(["'`])(.+?)\5/g;
  for (const match of code.matchAll(pattern)) {
    if (codeOnly[match.index] === " ") continue;
    const specifier = match[2] ?? match[4] ?? match[6];
    found.push({ specifier, line: lineNumber(code, match.index + match[0].length - 1) });
  }
  return found;
}

/** Why `specifier` may not be imported there; undefined if it may. */
function judge(
  path: string,
  module: string,
  rule: Rule,
  specifier: string,
  files: ReadonlyMap<string, string>,
): string | undefined {
  if (specifier.startsWith("node:")) {
    if (rule.isAtEdge === "browser") return `${module} also runs in browsers`;
    return rule.isAtEdge || rule.packages?.includes(specifier) ? undefined : `${module} must not touch the machine`;
  }
  if (!specifier.startsWith(".")) {
    const packages = rule.packages ?? [];
    const isAllowed = packages === "any" ||
      packages.some((name) => specifier === name || specifier.startsWith(`${name}/`));
    return isAllowed ? undefined : `${module} must not use packages`;
  }
  const target = normalize(join(dirname(path), specifier));
  if (target.startsWith("..")) return "src must not import from outside src";
  if (!/\.tsx?$|^package\/.*\.js$/.test(target)) return "imports name their file, with .ts";
  if (target.startsWith(GENERATED_CONSTANTS)) return undefined;
  const targetModule = moduleOf(target);
  if (targetModule !== module && !rule.imports.includes(targetModule)) {
    return `${module} must not import ${targetModule}`;
  }
  const onlyFile = rule.onlyFile?.[targetModule] ?? target;
  if (target !== onlyFile) return `of ${targetModule}, ${module} may import only ${onlyFile}`;
  const door = closedDoor(path, target, files);
  return door === undefined ? undefined : `the only door is ${door}`;
}

/** The `mod.ts` that an import from outside its folder should have used; undefined if the import is right. */
function closedDoor(path: string, target: string, files: ReadonlyMap<string, string>): string | undefined {
  const parts = target.split("/");
  // A part with its own rule has its own entry point.
  for (let length = moduleOf(target).split("/").length; length < parts.length; length++) {
    const folder = parts.slice(0, length).join("/");
    const door = `${folder}/mod.ts`;
    if (path.startsWith(`${folder}/`) || !files.has(door)) continue;
    return target === door ? undefined : door;
  }
  return undefined;
}

/** The deepest folder of a path that has a rule, or else its top folder: "state/mvcc" of "state/mvcc/values/stub.ts". */
function moduleOf(path: string): string {
  const parts = path.split("/");
  for (let length = parts.length - 1; length > 1; length--) {
    const folder = parts.slice(0, length).join("/");
    if (Object.hasOwn(RULES, folder)) return folder;
  }
  return parts[0].replace(/\.ts$/, "");
}
