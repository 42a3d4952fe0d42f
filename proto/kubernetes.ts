/**
 * Writes src/client/kubernetes/table.ts: the fields of Kubernetes' objects by number, as its Go types declare them. Kubernetes keeps
 * its objects in etcd by number only, and people read them by name.
 *
 * `npm run generate:kubernetes` needs Go, which fetches the modules.
 */

import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const VERSION = "v0.37.4";
const API = "k8s.io/api", MACHINERY = "k8s.io/apimachinery";
/** What has a form of its own in JSON, with the letter that says so in the table. */
const SPECIAL: Readonly<Record<string, string>> = {
  "meta/v1.Time": "T",
  "meta/v1.MicroTime": "T",
  "meta/v1.Duration": "D",
  "meta/v1.FieldsV1": "R",
  "resource.Quantity": "Q",
  "intstr.IntOrString": "I",
  "runtime.RawExtension": "R",
};
const SCALARS: Readonly<Record<string, string>> = {
  "string": "s",
  "bool": "b",
  "float64": "d",
  "[]byte": "y",
  ...Object.fromEntries(["int", "int32", "int64", "uint32", "uint64", "uint8"].map((name) => [name, "i"])),
};

/** Declared types: "core/v1.Pod" to the text behind its name, and the imports of its file. */
interface Declared {
  readonly body: string;
  readonly group: string;
  readonly imports: ReadonlyMap<string, string>;
}

const declared = new Map<string, Declared>();

function readPackage(group: string, directory: string): void {
  for (const name of readdirSync(directory)) {
    if (!/^\w+\.go$/.test(name) || /_test|zz_|generated|register/.test(name)) continue;
    const text = readFileSync(join(directory, name), "utf8");
    const imports = new Map<string, string>();
    for (const [, alias, path] of text.matchAll(/^\s*(\w+)?\s*"(k8s\.io\/[^"]+)"$/gm)) {
      const target = path.replace(
        /^k8s\.io\/(api|apimachinery\/pkg\/apis|apimachinery\/pkg\/api|apimachinery\/pkg|apimachinery\/pkg\/util)\//,
        "",
      );
      imports.set(alias ?? path.split("/").at(-1)!, target.replace("util/", ""));
    }
    for (const [, type, body] of text.matchAll(/^type (\w+) (struct \{[\s\S]*?^\}|[^\n{]+)$/gm)) {
      declared.set(`${group}.${type}`, { body, group, imports });
    }
  }
}

/** The code of a Go type as a field of `from` has it. */
function codeOf(goType: string, from: Declared): string {
  if (goType.startsWith("*")) {
    const code = codeOf(goType.slice(1), from);
    // Only a pointer tells what is empty from nothing.
    return /^[*%@!]/.test(code) ? code : `!${code}`;
  }
  const scalar = SCALARS[goType];
  if (scalar !== undefined) return scalar;
  if (goType.startsWith("[]")) return `*${codeOf(goType.slice(2), from)}`;
  const map = /^map\[[\w.]+\](.+)$/.exec(goType);
  if (map !== null) return `%${codeOf(map[1], from)}`;
  const [name, alias] = goType.split(".").reverse();
  const full = `${alias === undefined ? from.group : from.imports.get(alias) ?? alias}.${name}`;
  if (SPECIAL[full] !== undefined) return SPECIAL[full];
  // Names and ids, all of them texts.
  if (full.startsWith("types.")) return "s";
  const target = declared.get(full);
  if (target === undefined) throw new Error(`${goType} in ${from.group}: there is no ${full}`);
  // A named list is a message with its items; named maps and scalars are what they stand for.
  if (target.body.startsWith("struct")) return `:${full}`;
  const inner = target.body.replace(/\s*\/\/.*$/, "").trim();
  return inner.startsWith("[]") && inner !== "[]byte" ? `@${codeOf(inner.slice(2), target)}` : codeOf(inner, target);
}

const FIELD = /^\t(?:(\w+)\s+)?([*[\]\w.]+)\s+`([^`]*protobuf:"\w+,\d[^`]*)`/gm;

function fieldsOf(declaration: Declared): string[] {
  return Array.from(declaration.body.matchAll(FIELD), ([, , goType, tags]) => {
    const json = /json:"([^",]*)/.exec(tags)?.[1] ?? "";
    const number = /protobuf:"\w+,(\d+)/.exec(tags)![1];
    return `${number}${json}=${codeOf(goType, declaration)}`;
  });
}

const directory = mkdtempSync(join(tmpdir(), "kubernetes-"));
try {
  const go = (...args: string[]) => {
    const { status, stdout, stderr } = spawnSync("go", args, { cwd: directory, encoding: "utf8" });
    if (status !== 0) throw new Error(`go ${args.join(" ")}: ${stderr}`);
    return stdout.trim();
  };
  go("mod", "init", "kubernetes");
  go("get", `${API}@${VERSION}`, `${MACHINERY}@${VERSION}`);
  const machinery = go("list", "-m", "-f", "{{.Dir}}", MACHINERY), api = go("list", "-m", "-f", "{{.Dir}}", API);
  readPackage("meta/v1", join(machinery, "pkg/apis/meta/v1"));
  for (const group of readdirSync(api, { withFileTypes: true }).filter((entry) => entry.isDirectory())) {
    const versions = readdirSync(join(api, group.name)).filter((name) => /^v\d/.test(name));
    for (const version of versions) readPackage(`${group.name}/${version}`, join(api, group.name, version));
  }
  // Versions that are not stable are left out, but for what stable ones hold of them.
  const written = new Map<string, string>();
  const wanted = [...declared.keys()].filter((name) => /\/v\d+\./.test(name));
  for (const name of wanted) {
    const declaration = declared.get(name)!;
    if (written.has(name) || SPECIAL[name] !== undefined || !declaration.body.startsWith("struct")) continue;
    const fields = fieldsOf(declaration);
    if (fields.length > 0) written.set(name, `${name} ${fields.join(",")}`);
    wanted.push(...fields.flatMap((field) => field.split(":").slice(1)));
  }
  const lines = [...written.values()].sort();
  writeFileSync(
    new URL("../src/client/kubernetes/table.ts", import.meta.url),
    `/** Generated by proto/kubernetes.ts from ${API} ${VERSION}: each type with its fields. Do not edit. */\n` +
      `export const KUBERNETES_TYPES = \`\n${lines.join("\n")}\n\`;\n`,
  );
  console.log(`${lines.length} types`);
} finally {
  rmSync(directory, { recursive: true });
}
