import { expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { checkCircles, checkImports, checkStateReads, RULES } from "./import_rules.ts";
import { drawArchitecture, PICTURE } from "./picture.ts";
import { readSource } from "./source_text.ts";

const SRC = fileURLToPath(new URL("../../src", import.meta.url));

function readSources(): Map<string, string> {
  const paths = readdirSync(SRC, { recursive: true, encoding: "utf8" }).filter((path) => /\.tsx?$/.test(path));
  return new Map(paths.map((path) => [path.replaceAll("\\", "/"), readFileSync(join(SRC, path), "utf8")]));
}

/** The offences of one made-up file among others. */
function offencesOf(path: string, source: string, others: string[] = []): string[] {
  return checkImports(new Map([[path, source], ...others.map((other) => [other, ""] as const)]));
}

test("every import in src keeps the rules", () => {
  const sources = readSources();
  expect(sources.has("main.ts")).toBe(true);
  expect(checkImports(sources)).toEqual([]);
});

test("nothing that serves clients looks at a member's state itself", () => {
  expect(checkStateReads(readSources())).toEqual([]);
  const files = new Map([
    ["api/a.ts", '// keyspace\nimport "../membership/mod.ts";\nmember.keyspace.store;'],
    ["cli/a.ts", "const { membership } = member;"],
    ["member/a.ts", "this.keyspace.store;"],
  ]);
  expect(checkStateReads(files)).toEqual([
    "src/api/a.ts:3: ask the member or its facade, not the keyspace",
    "src/cli/a.ts:1: ask the member or its facade, not the membership",
  ]);
});

test("no files in src import each other", () => {
  expect(checkCircles(readSources())).toEqual([]);
});

test("a circle is found whatever its length and kind", () => {
  const files = new Map([
    ["a/1.ts", 'import type { X } from "./2.ts";'],
    ["a/2.ts", 'export * from "../b/3.ts";'],
    ["b/3.ts", 'import "../a/1.ts";'],
    ["b/4.ts", 'import "./3.ts"; // import "./5.ts"'],
    ["b/5.ts", 'import "./4.ts";'],
  ]);
  expect(checkCircles(files)).toEqual(["these files import each other: a/1.ts, a/2.ts, b/3.ts"]);
});

test("the top folders form layers too", () => {
  const top = (module: string) => module.split("/")[0];
  const folders = [...new Set(Object.keys(RULES).map(top))];
  const sourceOf = (folder: string) =>
    Object.entries(RULES).filter(([module]) => top(module) === folder).flatMap(([, rule]) => rule.imports.map(top))
      .filter((other) => other !== folder).map((other) => `import "./${other}";`).join("\n");
  expect(checkCircles(new Map(folders.map((folder) => [folder, sourceOf(folder)])))).toEqual([]);
});

test("every rule names modules that have rules, and none its own", () => {
  for (const [module, rule] of Object.entries(RULES)) {
    expect(rule.imports).not.toContain(module);
    for (const name of rule.imports) expect(name === "gen" || Object.hasOwn(RULES, name)).toBe(true);
  }
});

test("no two modules may import each other", () => {
  const reaches = (from: string, to: string): boolean =>
    (RULES[from]?.imports ?? []).some((name) => name === to || reaches(name, to));
  for (const module of Object.keys(RULES)) expect(reaches(module, module)).toBe(false);
});

test("replication may import the WAL, but no other storage and nothing of the member", () => {
  const countOf = (target: string) => offencesOf("replication/a.ts", `import "../${target}.ts";`).length;
  expect(["storage/wal/mod", "storage/database", "state/apply/mod", "member/mod"].map(countOf)).toEqual([0, 1, 1, 1]);
});

test("an import from above or beside is an offence, with its place and text", () => {
  expect(offencesOf("state/mvcc/a.ts", '\nimport { x } from "../lease/mod.ts";\n')).toEqual([
    'src/state/mvcc/a.ts:2: state/mvcc must not import state/lease: import { x } from "../lease/mod.ts";',
  ]);
  const cases: [path: string, specifier: string][] = [
    ["base/a.ts", "../io/log.ts"],
    ["io/a.ts", "./system/mod.ts"],
    ["cluster/raft/a.ts", "../../io/log.ts"],
    ["state/watch/a.ts", "../lease/mod.ts"],
    ["state/keyspace/a.ts", "../../cluster/membership/mod.ts"],
    ["state/apply/a.ts", "../../io/disk.ts"],
    ["storage/wal/a.ts", "../../state/mvcc/mod.ts"],
    ["member/a.ts", "../api/mod.ts"],
    ["api/a.ts", "../storage/wal/mod.ts"],
    ["transport/rpc/http2/a.ts", "../grpc/mod.ts"],
    ["transport/rpc/grpc/a.ts", "../../../api/mod.ts"],
    ["http/connect/a.ts", "../../member/mod.ts"],
    ["http/a.ts", "../member/mod.ts"],
    ["main.ts", "./member/mod.ts"],
  ];
  for (const [path, specifier] of cases) {
    expect(offencesOf(path, `import { x } from "${specifier}";`)).toEqual([
      expect.stringMatching(/must not import/),
    ]);
  }
});

test("every form of import is seen", () => {
  const forms = [
    'import type { X } from "../lease/mod.ts";',
    'import {\n  type X,\n  y,\n} from "../lease/mod.ts";',
    "import * as lease from '../lease/mod.ts'",
    'import "../lease/mod.ts";',
    'export * from "../lease/mod.ts";',
    'export { x } from "../lease/mod.ts";',
    'const lease = await import("../lease/mod.ts");',
    'type X = import("../lease/mod.ts").X;',
  ];
  for (const form of forms) expect(offencesOf("state/mvcc/a.ts", form)).toHaveLength(1);
});

test("a module is entered by its door alone", () => {
  const files = ["state/mvcc/mod.ts", "state/mvcc/b.ts", "cli/flags/mod.ts", "cli/flags/b.ts"];
  expect(offencesOf("state/watch/a.ts", 'import { x } from "../mvcc/b.ts";', files)).toEqual([
    expect.stringContaining("the only door is state/mvcc/mod.ts"),
  ]);
  expect(offencesOf("cli/a.ts", 'import { x } from "./flags/b.ts";', files)).toHaveLength(1);
  expect(offencesOf("cli/a.ts", 'import { x } from "./flags/mod.ts";', files)).toEqual([]);
  expect(offencesOf("state/mvcc/a.ts", 'import { x } from "./b.ts";', files)).toEqual([]);
});

test("only the edge imports node's modules, and only some modules packages", () => {
  expect(offencesOf("storage/wal/a.ts", 'import { open } from "node:fs";')).toHaveLength(1);
  expect(offencesOf("io/system/a.ts", 'import { open } from "node:fs";')).toEqual([]);
  expect(offencesOf("state/mvcc/a.ts", 'import { create } from "@bufbuild/protobuf";')).toHaveLength(1);
  expect(offencesOf("state/apply/a.ts", 'import { create } from "@bufbuild/protobuf";')).toEqual([]);
  expect(offencesOf("state/apply/a.ts", 'import { Hono } from "hono";')).toHaveLength(1);
  expect(offencesOf("transport/rpc/http2/a.ts", 'import { Hono } from "hono";')).toHaveLength(1);
});

test("an import says where its file is", () => {
  expect(offencesOf("state/mvcc/a.ts", 'import { x } from "./b";')).toHaveLength(1);
  expect(offencesOf("state/mvcc/a.ts", 'import { x } from "../../../test/b.ts";')).toHaveLength(1);
});

test("a folder without a rule is an offence", () => {
  expect(offencesOf("attic/a.ts", "")).toEqual([expect.stringContaining('"attic" has no rule')]);
});

test("the machine is out of reach below the edge, also by globals", () => {
  const uses = [
    "setTimeout(run, 10);",
    "clearInterval(timer);",
    "const now = Date.now();",
    "const now = new Date();",
    "const now = Date();",
    "const now = performance.now();",
    "const id = process.pid;",
    "crypto.getRandomValues(bytes);",
    "const x = Math.random();",
    "await fetch(url);",
    "console.log(x);",
    "Bun.file(path);",
    "globalThis.x = 1;",
    "const text = `at ${Date.now()}`;",
  ];
  for (const use of uses) {
    expect(offencesOf("cluster/raft/a.ts", use)).toEqual([
      expect.stringContaining("only the edge may touch the machine"),
    ]);
    expect(offencesOf("cli/a.ts", use)).toEqual([]);
  }
});

test("comments, strings and other people's names are no offence", () => {
  const innocent = [
    '// import { x } from "../lease/mod.ts";',
    "/* setTimeout() */",
    'const text = "process.exit()";',
    "const pattern = /console.log\\(\"'/; const a = 1 / 2;",
    "this.clock.setTimeout(x); options.crypto.sha1(data); this.#process.run();",
    "const text = new Date(Date.parse(given)).toJSON();",
    "const dated = updateDate.valueOf(); refetch(x);",
    'const text = `// ${a} import "x" ${`${b}`} Date.now()`;',
  ];
  for (const source of innocent) expect(offencesOf("cluster/raft/a.ts", source)).toEqual([]);
});

test("line numbers survive what stands before", () => {
  const source = '/* a\nb */ const t = `x\n${y}\n`;\nconst s = "//";\nimport { x } from "../lease/mod.ts";\n';
  expect(offencesOf("state/mvcc/a.ts", source)[0]).toStartWith("src/state/mvcc/a.ts:6:");
  expect(readSource(source).codeOnly.split("\n")).toHaveLength(7);
});

test("the picture of the architecture shows today's rules", () => {
  const isCurrent = readFileSync(PICTURE, "utf8") === drawArchitecture();
  expect(isCurrent ? "" : "draw it again: npx bun test/tidy/picture.ts").toBe("");
});
