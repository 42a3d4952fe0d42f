/** Everything that the documents name must exist: pages, headings, flags, metrics and scripts. */

import { expect, test } from "bun:test";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join, normalize } from "node:path";
import type { Command } from "../../src/terminal/command_line/mod.ts";
import { FLAGS } from "../../src/config/flags/mod.ts";
import { findTool } from "../../src/cli/tools.ts";

const DOCS = readdirSync("docs", { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".md"))
  .map((name) => `docs/${name}`);
/** What users read. */
const PAGES = ["README.md", "SECURITY.md", "CHANGELOG.md", "deploy/helm/other-charts.md", ...DOCS];
const ALL = [...PAGES, "ARCHITECTURE.md", "CONTRIBUTING.md", "test/README.md"];
const ALERTS = "deploy/alerts.yml";
const texts = new Map([...ALL, ALERTS].map((page) => [page, readFileSync(page, "utf8")]));

/** Flags of other programs that examples call, of our tests, and one that the manual says does not exist. */
const FOREIGN_FLAGS = [
  ...["etcd-servers", "etcd-cafile", "etcd-certfile", "etcd-keyfile", "bind-address", "advertise-address"],
  ...["secure-port", "cert-dir", "endpoint-reconciler-type", "token-auth-file", "service-account-issuer"],
  ...["service-account-key-file", "service-account-signing-key-file", "now", "json"],
  "lease-grant-timeout",
  "pid",
  "package",
  "template",
  "raw",
  "long",
  "etcd-upgrade",
  "patches",
  "set",
  "from-file",
  "include",
  "exclude",
  "data-binary",
  "data-urlencode",
  "http1",
  "allow-build",
  "etcd-prefix",
  "etcd-compaction-interval",
];
/** The manual names this metric only to say that it is missing. */
const FOREIGN_METRICS = ["etcd_server_go_version"];

/** Everything that `pattern` finds in the pages, as "page: text", unless `isThere`. */
function missing(pages: readonly string[], pattern: RegExp, isThere: (text: string, page: string) => boolean) {
  const found = pages.flatMap((page) =>
    [...texts.get(page)!.matchAll(pattern)].map(([, text]) => ({ page, text: text! }))
  );
  expect(found.length).toBeGreaterThan(9);
  return found.filter(({ page, text }) => !isThere(text, page)).map(({ page, text }) => `${page}: ${text}`);
}

/** The names by which links reach the headings of a page. */
function anchorsOf(page: string): string[] {
  return [...readFileSync(page, "utf8").matchAll(/^#+ (.*)$/gm)]
    .map(([, heading]) => heading!.toLowerCase().replace(/[^\w\- ]/g, "").replaceAll(" ", "-"));
}

test("every link leads to a file, and to a heading where it names one", () => {
  const isThere = (link: string, page: string) => {
    const [path, anchor] = link.split("#") as [string, string?];
    const target = path === "" ? page : normalize(join(dirname(page), path));
    return existsSync(target) && (anchor === undefined || anchorsOf(target).includes(anchor));
  };
  expect(missing(ALL, /\]\((?!https?:)([^)\s]+)\)/g, isThere)).toEqual([]);
});

test("the manual sends no reader to a source file", () => {
  expect(missing(["README.md", ...DOCS], /\]\(([^)\s#]+)/g, (path) => !/\.tsx?$/.test(path))).toEqual([]);
});

test("the page on protocols counts the RPCs of the reference", () => {
  const methods = texts.get("docs/reference/api.md")!.match(/^\| `\w+` .*/gm)!;
  const counts = /all (\d+) RPCs.*? has (\d+) of them/.exec(texts.get("docs/protocols.md")!.replaceAll("\n", " "));
  expect(counts?.slice(1).map(Number)).toEqual([methods.length, methods.filter((row) => row.includes("`/v3/")).length]);
});

test("README leads to every page of docs", () => {
  expect(DOCS.filter((page) => !texts.get("README.md")!.includes(`](${page})`))).toEqual([]);
});

test("every flag exists", () => {
  const flagsOf = (command: Command): string[] => [
    ...[...command.flags ?? [], ...command.persistentFlags ?? []].map(({ name }) => name),
    ...(command.subcommands ?? []).flatMap(flagsOf),
  ];
  const known = new Set([
    ...FLAGS.map(({ name }) => name),
    ...flagsOf(findTool("keelson", ["help"])!),
    ...["help", "version", ...FOREIGN_FLAGS],
  ]);
  // The flags after `npm run` belong to the tests, and those after Bun, Helm, kubectl and protoc to these programs. A
  // name with a star stands for several.
  const pattern =
    /(?<!(?:bun build|npm run|npm publish|npm version|helm|kubectl|protoc|^upgrade) [^`\n]*)(?<![\w-])--([a-z][a-z0-9-]*[a-z0-9])(?![\w-]*\*)/gm;
  expect(missing([...PAGES, ALERTS], pattern, (name) => known.has(name))).toEqual([]);
});

test("every metric exists", () => {
  const reference = texts.get("docs/reference/metrics.md")!;
  const isThere = (name: string) => FOREIGN_METRICS.includes(name) || reference.includes(`\`${name}`);
  expect(missing(PAGES, /`((?:etcd|keelson)_[a-z_]*[a-z])/g, isThere)).toEqual([]);
});

test("the functions on the way of a request exist", () => {
  const sources = readdirSync("src", { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".ts"))
    .map((name) => readFileSync(join("src", name), "utf8"));
  const isMethod = (owner: string, name: string) =>
    sources.some((source) =>
      new RegExp(`^export (?:abstract )?class ${owner}\\b`, "m").test(source) &&
      new RegExp(`^  (?:async |readonly )?\\*?${name}(?:[(<]| = \\()`, "m").test(source)
    );
  const isFunction = (name: string, file: string) =>
    new RegExp(`^(?:export )?(?:async )?function ${name}\\b`, "m").test(readFileSync(`src/${file}.ts`, "utf8"));
  const [way] = /^## A Put$.*?^## Gates$/ms.exec(texts.get("docs/internals/requests.md")!)!;
  const methods = [...way.matchAll(/`(\w+)\.(#?\w+)`/g)];
  const functions = [...way.matchAll(/`([a-z]\w+)`\s+\(`([\w/]+)`\)/g)];
  expect([methods.length > 20, functions.length > 3]).toEqual([true, true]);
  expect(methods.filter(([, owner, name]) => !isMethod(owner!, name!)).map(([text]) => text)).toEqual([]);
  expect(functions.filter(([, name, file]) => !isFunction(name!, file!)).map(([text]) => text)).toEqual([]);
});

test("every script exists", () => {
  const { scripts } = JSON.parse(readFileSync("package.json", "utf8")) as { scripts: Record<string, string> };
  expect(missing(ALL, /npm run (?:--silent )?([\w:]+)/g, (name) => name in scripts)).toEqual([]);
});

test("every alert has a description, which the page on monitoring promises", () => {
  const alerts = texts.get(ALERTS)!.split("- alert: ").slice(1);
  expect(alerts.length).toBeGreaterThan(30);
  expect(alerts.filter((alert) => !alert.includes("description:"))).toEqual([]);
});
