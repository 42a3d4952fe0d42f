import { expect, test } from "bun:test";
import { globSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

const ROOT = join(import.meta.dirname, "../..");
const COMMENT = /^\s*(?:\/\*|\*|\/\/).*$/gm;

function sources(): [path: string, comments: string][] {
  return globSync("src/**/*.{ts,tsx}", { cwd: ROOT }).filter((path) => !path.startsWith("src/gen/"))
    .map((path) => [path, readFileSync(join(ROOT, path), "utf8").match(COMMENT)?.join("\n") ?? ""]);
}

test("every source file or folder that a comment names exists", () => {
  const paths = globSync("{src,test,proto}/**", { cwd: ROOT }).concat(readdirSync(ROOT)).map((path) => `/${path}`);
  const gone = sources().flatMap(([path, comments]) =>
    (comments.match(/(?<![\w./-])(?:[\w/]+\.tsx?\b|(?:src|test)\/[\w/]*\w(?![\w/]|\.\w))/g) ?? [])
      .filter((name) => !paths.some((each) => each.endsWith(`/${name}`))).map((name) => `${path}: ${name}`)
  );
  expect(gone).toEqual([]);
});

test("a reading order names only what is in its folder", () => {
  const gone = sources().filter(([path]) => path.endsWith("/mod.ts")).flatMap(([path, comments]) => {
    const present = readdirSync(join(ROOT, path, ".."), { recursive: true, encoding: "utf8" }).join("\n");
    const order = /\* Read(?: in this order)?:(.*?)(?:\*\n|\*\/)/s.exec(comments)?.[1] ?? "";
    return (order.match(/\b[a-z]+(?:_[a-z0-9]+)+\b/g) ?? []).filter((name) => !present.includes(name))
      .map((name) => `${path}: ${name}`);
  });
  expect(gone).toEqual([]);
});

test("no folder of src has more than 30 files", () => {
  const folders = Map.groupBy(sources(), ([path]) => join(path, ".."));
  expect([...folders].filter(([, files]) => files.length > 30).map(([folder]) => folder)).toEqual([]);
});
