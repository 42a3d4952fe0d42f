/**
 * Who may import whom in src, and who may touch the machine: ARCHITECTURE.md's rules as a table and a checker. The
 * checker reads sources from a map, so that a test can show it bad ones.
 */

import { dirname, join, normalize } from "node:path";
import { lineNumber, readSource } from "./source_text.ts";

interface Rule {
  /** Modules it may import besides itself. */
  readonly imports: readonly string[];
  /** Packages it may import. Default: none. */
  readonly packages?: "any" | readonly string[];
  /** It may use `node:*`, timers, the clock, the process and the network; "browser": all but `node:*`. Default: false. */
  readonly isAtEdge?: boolean | "browser";
}

const CORE = ["raft", "mvcc", "lease", "auth", "membership", "watch", "keyspace"];
const PROTOBUF = ["@bufbuild/protobuf"];

const RPC = ["admission", "rpc/call"];
const CLIENT = ["client", "client/grpc", "client/messages"];
const OBSERVABILITY = ["observability", "observability/log", "observability/prometheus"];
const TERMINAL = ["terminal", "terminal/command_line", "terminal/output"];

/** A part of `member` may import everything below the member, and the named other parts. */
function memberPart(...parts: string[]): Rule {
  const below = ["base", "io", ...RPC, "gen", "wire", ...CORE, "apply", "storage", "peer"];
  return { imports: [...below, ...parts.map((part) => `member/${part}`)], packages: PROTOBUF };
}

/** Modules by folder. A subfolder with a row of its own has its own entry point (`mod.ts`). */
export const RULES: Readonly<Record<string, Rule>> = {
  base: { imports: [] },
  io: { imports: ["base"] },
  admission: { imports: ["base", "io"] },
  wire: { imports: ["base", "admission"] },
  "io/outbound": { imports: [], isAtEdge: true },
  "io/stores": {
    imports: ["base", "io", "io/outbound"],
    packages: ["aws4fetch", "@aws-sdk/credential-providers", "@smithy/core"],
    isAtEdge: true,
  },
  "io/system": { imports: ["base", "io"], packages: "any", isAtEdge: true },

  tls: { imports: ["base", "io"], packages: ["@peculiar/x509", "reflect-metadata"], isAtEdge: true },
  tokens: { imports: ["base", "io", "io/outbound"], packages: ["jose"], isAtEdge: true },

  raft: { imports: ["base"] },
  mvcc: { imports: ["base"] },
  lease: { imports: ["base"] },
  auth: { imports: ["base"] },
  membership: { imports: ["base"] },
  autopilot: { imports: ["membership"] },
  watch: { imports: ["base", "mvcc"] },
  keyspace: { imports: ["base", "mvcc", "lease", "auth", "watch"] },
  apply: { imports: ["base", "admission", "gen", "wire", ...CORE], packages: PROTOBUF },

  storage: { imports: ["base", "io", "gen", "wire", "raft"], packages: PROTOBUF },
  peer: { imports: ["base", "io", "gen", "wire", "raft", "membership"], packages: PROTOBUF },
  "member/core": memberPart(),
  "member/database": memberPart("core"),
  "member/space": memberPart("core"),
  "member/integrity": memberPart("core", "database"),
  "member/cluster": memberPart("core", "database", "integrity"),
  "member/leadership": memberPart("core", "cluster"),
  "member/loop": memberPart("core", "cluster", "leadership"),
  "member/startup": memberPart("core", "database", "integrity", "cluster", "loop"),
  "member/facade": memberPart("core", "space", "integrity", "cluster", "loop"),
  "member/stats": memberPart("core", "facade"),
  "member/provisioning": memberPart("core", "facade"),
  member: memberPart(
    "core",
    "database",
    "space",
    "integrity",
    "cluster",
    "leadership",
    "loop",
    "startup",
    "facade",
    "stats",
    "provisioning",
  ),
  backup: { imports: ["base", "io", "raft", "mvcc", "membership", "storage", "member"], packages: ["valibot"] },
  // The state is behind the member's facade: the api sees neither stores nor raft, the disk or a peer.
  api: { imports: ["base", "io", ...RPC, "gen", "wire", "membership", "apply", "member"], packages: PROTOBUF },

  "rpc/call": { imports: ["base", "io", "admission"] },
  "rpc/common": { imports: [] },
  "rpc/http2": { imports: ["base", "io", ...RPC, "rpc/common"], isAtEdge: true },
  "rpc/grpc": { imports: ["base", "io", ...RPC, "rpc/http2"], isAtEdge: true },
  "rpc/relay": { imports: ["base", "io", ...RPC] },
  "rpc/connect": { imports: ["base", "io", ...RPC, "gen", "wire", "api"], packages: "any", isAtEdge: true },
  http: {
    imports: ["base", "io", ...RPC, "gen", "wire", "api", "rpc/http2", "rpc/grpc", "rpc/connect", "rpc/relay"],
    packages: "any",
    isAtEdge: true,
  },
  // A page: a client like any other, and nothing of the server.
  console: {
    imports: ["base", "client", "client/messages", "kubernetes", "rollback"],
    packages: "any",
    isAtEdge: "browser",
  },
  rollback: { imports: ["base", "client", "client/messages"], isAtEdge: "browser" },
  kubernetes: { imports: ["base"], isAtEdge: "browser" },
  client: { imports: ["base", "client/messages"], isAtEdge: "browser" },
  "client/messages": { imports: ["base"] },
  "client/grpc": { imports: ["base", "client", "client/messages", "rpc/common"], isAtEdge: true },
  "proxy/tcp": { imports: ["base", "io"] },
  "proxy/grpc": { imports: ["base", "io", ...RPC, "wire", "api", "client", "client/messages"], packages: PROTOBUF },

  "terminal/command_line": { imports: ["base", "io"], packages: "any", isAtEdge: true },
  "terminal/output": {
    imports: ["base", "client", "client/messages", "kubernetes", "terminal/command_line"],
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
      "tls",
      "wire",
      "membership",
      "peer",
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
      "admission",
      "tls",
      "tokens",
      "membership",
      "member",
      ...OBSERVABILITY,
      "terminal/command_line",
    ],
    packages: "any",
    isAtEdge: true,
  },
  discovery: { imports: ["base", "io", "tls", "membership", ...CLIENT, "config"], isAtEdge: true },
  "session/remedies": { imports: [] },
  session: { imports: ["base", "tls", ...CLIENT, ...TERMINAL, "discovery", "session/remedies"], isAtEdge: true },
  "server/backup": {
    imports: ["base", "io", "io/system", "member", "backup", "config", "observability/prometheus"],
    isAtEdge: true,
  },
  server: {
    imports: [
      ...[
        "base",
        "io",
        "io/system",
        ...RPC,
        "tls",
        "tokens",
        "keyspace",
        "membership",
        "storage",
        "peer",
        "member",
        "api",
      ],
      ...[
        "rpc/relay",
        "http",
        ...CLIENT,
        ...TERMINAL,
        ...OBSERVABILITY,
        "config",
        "discovery",
        "session",
        "server/backup",
        "autopilot",
      ],
    ],
    packages: "any",
    isAtEdge: true,
  },
  local: { imports: [], isAtEdge: true },
  package: { imports: [], isAtEdge: true },
  testing: { imports: ["local", "package"], isAtEdge: true },
  cli: {
    imports: [
      ...["base", "io", "io/system", "io/stores", ...RPC, "tls", "gen", ...CORE, "apply", "storage", "peer", "member"],
      ...["backup", "api", "http", ...CLIENT, "proxy/tcp", "proxy/grpc", ...TERMINAL, ...OBSERVABILITY],
      ...["config", "discovery", "session", "server/backup", "server", "local", "rollback"],
    ],
    packages: "any",
    isAtEdge: true,
  },
  "build/reference": {
    imports: [
      "base",
      "io",
      "rpc/call",
      "api",
      "http",
      ...TERMINAL,
      ...OBSERVABILITY,
      "config",
      "session",
      "session/remedies",
      "server/backup",
      "server",
      "cli",
    ],
    isAtEdge: true,
  },
  build: { imports: ["base", "build/reference", "package"], packages: "any", isAtEdge: true },
  restart: { imports: [], isAtEdge: true },
  main: { imports: ["restart", "cli"], isAtEdge: true },
};

/** What reaches the machine without an import. */
const GLOBALS = [
  /\b(?:set|clear)(?:Timeout|Interval|Immediate)\b/,
  /\bnew Date\b|\bDate\s*[.(]/,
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
const OUTSIDE = /^(?:api|http|rpc|config|observability|server|cli)\/(?!utl\/)/;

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

/** Folders whose code nobody writes by hand. */
const GENERATED = "gen";

/** `files` maps paths below src ("mvcc/store.ts") to sources. Returns one line per offence, with path and line number. */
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
    return rule.isAtEdge ? undefined : `${module} must not touch the machine`;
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
  const targetModule = moduleOf(target);
  if (targetModule !== module && !rule.imports.includes(targetModule)) {
    return `${module} must not import ${targetModule}`;
  }
  const door = closedDoor(path, target, files);
  return door === undefined ? undefined : `the only door is ${door}`;
}

/** The `mod.ts` that an import from outside its folder should have used; undefined if the import is right. */
function closedDoor(path: string, target: string, files: ReadonlyMap<string, string>): string | undefined {
  const parts = target.split("/");
  // A part with a rule of its own has a door of its own.
  for (let length = moduleOf(target).split("/").length; length < parts.length; length++) {
    const folder = parts.slice(0, length).join("/");
    const door = `${folder}/mod.ts`;
    if (path.startsWith(`${folder}/`) || !files.has(door)) continue;
    return target === door ? undefined : door;
  }
  return undefined;
}

/** "mvcc" of "mvcc/store.ts", "rpc/grpc" of "rpc/grpc/call.ts", "main" of "main.ts". */
function moduleOf(path: string): string {
  const parts = path.split("/");
  if (parts.length === 1) return parts[0].replace(/\.ts$/, "");
  const nested = parts.slice(0, 2).join("/");
  return parts.length > 2 && Object.hasOwn(RULES, nested) ? nested : parts[0];
}
