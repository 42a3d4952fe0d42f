/**
 * Builds the Go programs that the suites run: etcd and its tools (the `tool` lines of go.mod), the programs of this folder, and
 * the programs of other modules, each in a folder of its own. A program is built into the git-ignored cache when it is first
 * needed; a stamp over its sources says when to build it again.
 */
import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { CACHE_ROOT, hasStamp, PROJECT_DIRECTORY, stampOf, withLock } from "../runner/cache.ts";
import { MissingRequirement, type Requirement, runSetup } from "../runner/requirement.ts";

export { MissingRequirement, PROJECT_DIRECTORY };
export const INTEROP_DIRECTORY: string = fileURLToPath(new URL(".", import.meta.url));
export const CACHE_DIRECTORY: string = join(CACHE_ROOT, "interop");

const BINARY_DIRECTORY = join(CACHE_DIRECTORY, "bin");

/** Our own Go programs, each a folder of this module. */
const PROGRAMS = [
  "differential",
  "transport",
  "clientv3",
  "waldump",
  "load",
  "state",
  "authlog",
  "dbdump",
  "traffic",
  "judge",
  "spoil",
] as const;
/** More of our Go programs, which are built only for the cases, benchmark rows or drills that need them. */
const OPTIONAL_PROGRAMS = [
  "apiserver",
  "browsers",
  "bulk",
  "bystanders",
  "fleet",
  "leaseholder",
  "nethttp",
  "protocols",
  "renewing",
  "workload",
] as const;
/** These import the package in the folder `history`. */
const WITH_HISTORY = ["bystanders", "judge", "traffic", "workload"] as const;
/** What the `tool` lines produce; `server` is etcd itself. */
const TOOLS = [
  "server",
  "etcdctl",
  "etcdutl",
  "benchmark",
  "etcd-dump-logs",
  "etcd-dump-db",
  "bbolt",
  "h2spec",
] as const;

/** Other versions and outside tools: the `tool` line of the go.mod in the folder of that name. Those of bbolt share the program in `bolt`. */
const OTHER_VERSIONS = [
  "etcd-3.5",
  "etcd-3.6",
  "etcd-3.7.1",
  "bolt-1.3",
  "bolt-1.4",
  "bolt-1.5",
  "kube-apiserver-1.37",
  "connectconformance",
] as const;

/** Programs of ours with a go.mod of their own: what they need would change the versions that etcd is built with. */
const OWN_MODULES = ["sse"] as const;

export type Program =
  | typeof PROGRAMS[number]
  | typeof OPTIONAL_PROGRAMS[number]
  | typeof TOOLS[number]
  | typeof OTHER_VERSIONS[number]
  | typeof OWN_MODULES[number]
  | "statefulset-1.37";

interface Recipe {
  /** The folder of its go.mod. */
  readonly module: string;
  readonly goPackage: string;
  /** Folders of our own Go files that go into it. */
  readonly sources: readonly string[];
}

const paths = new Map<Program, string>();

/** The path of a program. It is built first if necessary, which blocks: list slow builds in the `needs` of the case. */
export function programPath(program: Program): string {
  if (!paths.has(program)) paths.set(program, build(program, recipeOf(program)));
  return paths.get(program)!;
}

export function goProgram(program: Program): Requirement {
  return { provide: () => void programPath(program) };
}

/** etcd 3.7.5, its tools, and our programs of the same module. */
export const ETCD_TOOLS: Requirement = { provide: () => [...TOOLS, ...PROGRAMS].forEach(programPath) };

function recipeOf(program: Program): Recipe {
  if (isIn(TOOLS, program)) return { module: ".", goPackage: "tool", sources: [] };
  if (isIn([...PROGRAMS, ...OPTIONAL_PROGRAMS], program)) {
    return {
      module: ".",
      goPackage: `./${program}`,
      sources: [program, ...isIn(WITH_HISTORY, program) ? ["history"] : []],
    };
  }
  if (isIn(OWN_MODULES, program)) return { module: program, goPackage: ".", sources: [program] };
  if (program === "statefulset-1.37") {
    return { module: "kube-apiserver-1.37", goPackage: "./statefulset", sources: ["kube-apiserver-1.37/statefulset"] };
  }
  return { module: program, goPackage: "tool", sources: program.startsWith("bolt") ? ["bolt"] : [] };
}

/** Each version of our own programs has a folder of its own, so that checkouts can share the cache. */
function build(program: Program, { module, goPackage, sources }: Recipe): string {
  const files = [join(module, "go.mod"), join(module, "go.sum"), ...sources.flatMap(goFiles)];
  const stamp = stampOf(INTEROP_DIRECTORY, files);
  const directory = sources.length === 0 ? BINARY_DIRECTORY : join(BINARY_DIRECTORY, "versions", stamp.slice(0, 16));
  const path = join(directory, program);
  // One command builds all of etcd's tools.
  const [name, output] = isIn(TOOLS, program) ? ["tools", `${directory}/`] : [program, path];
  const stampPath = join(directory, `.${name}.stamp`);
  const isCurrent = () => hasStamp(stampPath, stamp) && existsSync(path);
  if (isCurrent()) return path;
  withLock(join(directory, `.${name}.lock`), () => {
    if (isCurrent()) return;
    console.error(`building ${name} with Go (once)...`);
    // Inlining and debug information would take much of the time of Kubernetes' build.
    const quick = program.startsWith("kube-") ? ["-gcflags=all=-l -dwarf=false"] : [];
    const command = ["go", "build", "-buildvcs=false", "-ldflags=-w", ...quick, "-o", output, goPackage];
    runSetup(command, join(INTEROP_DIRECTORY, module));
    writeFileSync(stampPath, stamp);
  });
  return path;
}

function isIn(programs: readonly Program[], program: Program): boolean {
  return programs.includes(program);
}

function goFiles(folder: string): string[] {
  return readdirSync(join(INTEROP_DIRECTORY, folder)).filter((name) => name.endsWith(".go")).sort()
    .map((name) => join(folder, name));
}
