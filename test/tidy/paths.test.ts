import { expect, test } from "bun:test";
import { existsSync, globSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

const ROOT = join(import.meta.dirname, "../..");
const COMMENT = /^\s*(?:\/\*|\*|\/\/).*$/gm;
/** The folders of `test` that test the product as a whole, the repository, or the tools of other tests. */
const SUITES = ["compatibility", "docs", "drill", "harness", "runner", "simulation", "tidy"];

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

test("every unit test is in a folder that mirrors one of src", () => {
  const strays = globSync("**/*.test.{ts,tsx}", { cwd: join(ROOT, "test") })
    .filter((path) => !SUITES.includes(path.split("/")[0]) && !existsSync(join(ROOT, "src", dirname(path))));
  expect(strays).toEqual([]);
});
