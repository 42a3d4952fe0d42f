/**
 * Lists what programs and scripts can depend on, one item per line. `released.txt` holds the list of the releases; it
 * may only grow. Commands, flags and routes are read from the executable, the rest from the checkout it was built in.
 *
 * A member flag stands for its ETCD_ variable and its key in the configuration file too, and a global flag for its
 * ETCDCTL_ variable.
 */
import { existsSync, globSync, readFileSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import type { DescEnum, DescField, DescMessage, DescService } from "@bufbuild/protobuf";
import { executeOrThrow } from "../processes/execute.ts";

export const RELEASED_PATH: string = join(import.meta.dirname, "released.txt");

/** Routes that the reference of the API does not list. */
const OPERATIONAL_ROUTES = [
  ...["/version", "/metrics", "/health", "/console/", "/debug/vars", "/debug/pprof/", "/kv?prefix=a"],
  ...["/livez", "/livez/serializable_read", "/readyz"],
  ...["data_corruption", "serializable_read", "linearizable_read", "non_learner", "disk", "quarantine"]
    .map((check) => `/readyz/${check}`),
];
/** Switch on the optional routes. */
export const SURFACE_FLAGS = ["--enable-pprof", "--http-keys"];

const CLIENT_ENTRIES = {
  "keelson": "client/mod",
  "keelson/grpc": "client/grpc/mod",
  "keelson/messages": "client/messages/mod",
  "keelson/descriptors": "gen/descriptors",
  "keelson/testing": "package/testing/mod",
};

export interface Release {
  readonly checkout: string;
  readonly executable: string;
  /** The client URL of a member that runs with SURFACE_FLAGS. */
  readonly url: string;
  /** A directory for temporary files. */
  readonly directory: string;
}

export function releasedSurface(): string[] {
  return readFileSync(RELEASED_PATH, "utf8").split("\n").filter((line) => line !== "");
}

export async function readSurface(release: Release): Promise<Set<string>> {
  const services = await servicesOf(release.checkout);
  return new Set([
    ...await commandLines(release),
    ...variableLines(release.checkout),
    ...await routeLines(release, services),
    ...services.flatMap(rpcLines),
    ...metricLines(release.checkout),
    ...await clientLines(release.checkout),
    ...chartLines(release.checkout),
  ]);
}

async function commandLines({ executable, directory }: Release): Promise<string[]> {
  const { stdout } = await executeOrThrow(executable, ["help", "flags"]);
  const lines = [...stdout.matchAll(/^ [ ~+] ?(--[\w-]+)/gm)].map(([, flag]) => `flag member ${flag}`);
  for (const name of ["keelson", "etcdctl", "etcdutl"]) {
    const program = join(directory, name);
    symlinkSync(executable, program);
    const output = async (args: string[]) => (await executeOrThrow(program, args)).stdout;
    const global = flagsIn(await output(name === "etcdutl" ? ["--help"] : ["options"]));
    lines.push(...global.map((flag) => `flag ${name} ${flag}`));
    const visit = async (words: string[]) => {
      const command = [name, ...words].join(" ");
      const help = await output([...words, "--help"]);
      lines.push(`command ${command}`);
      for (const flag of flagsIn(help)) if (!global.includes(flag)) lines.push(`flag ${command} ${flag}`);
      if (words.length > 0 && !help.includes("[command]")) return;
      for (const line of (await output(["__complete", "--", "zsh", ".", ...words])).split("\n")) {
        if (/^[\w-]+\t/.test(line)) await visit([...words, line.split("\t")[0]]);
      }
    };
    await visit([]);
  }
  return lines;
}

/** "--write-out", and "-w=--write-out" for its short form. */
function flagsIn(help: string): string[] {
  return [...help.matchAll(/^ {2}(?:(-\w), | {4})(--[\w-]+)/gm)]
    .filter(([, , flag]) => flag !== "--help")
    .flatMap(([, short, flag]) => short === undefined ? [flag] : [flag, `${short}=${flag}`]);
}

/** Variables that belong to no flag, which Keelson reads or sets for the commands that it runs. */
function variableLines(checkout: string): string[] {
  const pattern = /\b(?:AWS_\w+|ETCD(?:CTL)?_(?:JOIN|LOCK|WATCH)_\w+|ETCD_CONFIG_FILE|NO_COLOR|NOTIFY_SOCKET)\b/g;
  return globSync(["src/**/*.ts", "docs/reference/flags.md"], { cwd: checkout })
    .flatMap((path) => readFileSync(join(checkout, path), "utf8").match(pattern) ?? [])
    .map((name) => `variable ${name}`);
}

async function routeLines({ checkout, url }: Release, services: readonly DescService[]): Promise<string[]> {
  const gateway = readFileSync(join(checkout, "docs/reference/api.md"), "utf8").match(/(?<=`)\/v3\/[\w/-]+/g)!;
  const methods = services.flatMap(({ typeName, methods }) => methods.map(({ name }) => `/${typeName}/${name}`));
  const lines: string[] = [];
  for (const path of [...OPERATIONAL_ROUTES, ...gateway, ...methods]) {
    const response = await fetch(url + path);
    await response.body?.cancel();
    if (response.status !== 404) lines.push(`route ${path}`);
  }
  return lines;
}

async function servicesOf(checkout: string): Promise<DescService[]> {
  const paths = globSync("src/gen/**/*_pb.ts", { cwd: checkout });
  const modules = await Promise.all(paths.map((path) => import(join(checkout, path))));
  return modules.flatMap((module) => Object.values<DescService>(module)).filter(({ kind }) => kind === "service");
}

function rpcLines(service: DescService): string[] {
  const lines: string[] = [];
  const seen = new Set<DescMessage | DescEnum>();
  const visit = (type: DescMessage | DescEnum | undefined) => {
    if (type === undefined || seen.has(type)) return;
    seen.add(type);
    if (type.kind === "enum") {
      for (const { name, number } of type.values) lines.push(`enum ${type.typeName} ${name} = ${number}`);
      return;
    }
    for (const field of type.fields) {
      lines.push(`field ${type.typeName} ${field.name} = ${field.number} ${typeOf(field)}`);
      visit(field.message ?? field.enum);
    }
  };
  for (const { name, methodKind, input, output } of service.methods) {
    lines.push(`rpc ${service.typeName}/${name} ${methodKind} ${input.typeName} ${output.typeName}`);
    visit(input);
    visit(output);
  }
  return lines;
}

/** Scalars by their number in descriptor.proto. */
function typeOf(field: DescField): string {
  const element = (field.message ?? field.enum)?.typeName ?? `scalar-${field.scalar}`;
  return field.fieldKind === "list" || field.fieldKind === "map" ? `${field.fieldKind} ${element}` : element;
}

/** From the reference, which is generated from the registry: /metrics leaves out a metric that has no sample. */
function metricLines(checkout: string): string[] {
  const page = readFileSync(join(checkout, "docs/reference/metrics.md"), "utf8");
  return [...page.matchAll(/^\| `(\w+)` +\| (\w+) +\|([^|]*)\|/gm)].flatMap(([, name, type, labels]) => [
    `metric ${name} ${type}`,
    ...(labels.match(/\w+/g) ?? []).map((label) => `metric ${name} label ${label}`),
  ]);
}

async function clientLines(checkout: string): Promise<string[]> {
  const lines: string[] = [];
  for (const [entry, module] of Object.entries(CLIENT_ENTRIES)) {
    const path = join(checkout, "src", `${module}.ts`);
    // An older release lacks some entries.
    if (!existsSync(path)) continue;
    for (const [name, value] of Object.entries<{ prototype?: object }>(await import(path))) {
      // An entry is plain data, so its fields are on the instance.
      const fields = name === "Entry"
        ? Object.keys(Reflect.construct(value as ObjectConstructor, [{ key: new Uint8Array() }]))
        : [];
      const members = [...Object.getOwnPropertyNames(value.prototype ?? {}), ...fields].filter((member) =>
        member !== "constructor"
      );
      lines.push(`export ${entry} ${name}`, ...members.map((member) => `export ${entry} ${name}.${member}`));
    }
    lines.push(...exportedNames(path).map((name) => `export ${entry} ${name}`));
  }
  return lines;
}

/** Includes types, which do not exist at run time. */
function exportedNames(path: string): string[] {
  const text = readFileSync(path, "utf8");
  const matches = (pattern: RegExp) => [...text.matchAll(pattern)].map(([, captured]) => captured);
  return [
    ...matches(/^export (?:type|interface) (\w+)/gm),
    ...matches(/^export (?:type )?\{([^}]*)\}/gm).flatMap((list) => list.match(/\w+(?=\s*(?:,|$))/g) ?? []),
    ...matches(/^export \* from "([^"]+)"/gm).flatMap((file) => exportedNames(join(dirname(path), file))),
  ];
}

interface ValueSchema {
  readonly type?: string | readonly string[];
  readonly enum?: readonly unknown[];
  readonly properties?: Readonly<Record<string, ValueSchema>>;
  readonly items?: ValueSchema;
}

/** Each value of the Helm chart with each type or choice that it accepts. The schema refuses all others. */
function chartLines(checkout: string): string[] {
  const path = join(checkout, "deploy/helm/keelson/values.schema.json");
  const visit = (name: string, { type = [], enum: choices = [], properties = {}, items }: ValueSchema): string[] => [
    ...[type, choices.map((choice) => `= ${choice}`)].flat().map((accepted) => `chart ${name || "."} ${accepted}`),
    ...Object.entries(properties).flatMap(([key, schema]) => visit(`${name}.${key}`, schema)),
    ...items === undefined ? [] : visit(`${name}[]`, items),
  ];
  return existsSync(path) ? visit("", JSON.parse(readFileSync(path, "utf8"))) : [];
}
