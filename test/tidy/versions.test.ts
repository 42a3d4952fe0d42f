import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { KEELSON_VERSION } from "../../src/base/version.ts";

const read = (path: string) => readFileSync(new URL(`../../${path}`, import.meta.url), "utf8");

test("the packages and the changelog have the executable's version", () => {
  const lock = JSON.parse(read("package-lock.json"));
  for (const { version } of [JSON.parse(read("package.json")), lock, lock.packages[""]]) {
    expect(version).toBe(KEELSON_VERSION);
  }
  expect(/^## (\d\S*)/m.exec(read("CHANGELOG.md"))?.[1]).toBe(KEELSON_VERSION);
});

test("the Helm chart and the Compose file deploy this version", () => {
  expect(read("deploy/helm/keelson/Chart.yaml")).toContain(`\nversion: ${KEELSON_VERSION}\n`);
  expect(read("deploy/helm/keelson/Chart.yaml")).toContain(`appVersion: "${KEELSON_VERSION}"`);
  expect(read("deploy/compose.yaml")).toContain(`keelson:${KEELSON_VERSION}}`);
});

test("npm, pnpm and Deno allow the same install scripts", () => {
  const { allowScripts } = JSON.parse(read("package.json"));
  const { allow, deny } = JSON.parse(read("deno.json")).allowScripts;
  expect(Bun.YAML.parse(read("pnpm-workspace.yaml"))).toEqual({ packages: ["."], allowBuilds: allowScripts });
  const inDeno = [...allow, ...deny].map((name: string) => [name.replace("npm:", ""), allow.includes(name)]);
  expect(Object.fromEntries(inDeno)).toEqual(allowScripts);
});

// Deno takes a command that it finds in node_modules/.bin for JavaScript, but executes one that is given by its path.
test.each(["build", "build:client"])("Deno's task %s is npm's script, with the path of Bun", (name) => {
  const script: string = JSON.parse(read("package.json")).scripts[name];
  expect(JSON.parse(read("deno.json")).tasks[name]).toBe(script.replaceAll("bun ", "node_modules/.bin/bun "));
});

test("every locked package accepts each Node.js that `engines` allows, so `npm ci` prints no warning", () => {
  const allowed: string = JSON.parse(read("package.json")).engines.node;
  const packages: Record<string, { engines?: { node?: string } }> = JSON.parse(read("package-lock.json")).packages;
  const versions = Array.from({ length: 40 * 40 }, (_, n) => `${Math.floor(n / 40)}.${n % 40}.0`)
    .filter((version) => Bun.semver.satisfies(version, allowed));
  expect(versions).not.toBeEmpty();
  const refusals = Object.entries(packages).flatMap(([name, { engines }]) => {
    const refused = versions.find((version) => !Bun.semver.satisfies(version, engines?.node ?? "*"));
    return refused === undefined ? [] : [`${name} refuses ${refused}`];
  });
  expect(refusals).toEqual([]);
});

test.each(["README.md", "docs/install.md"])("%s names the versions of Node.js in `engines`", (path) => {
  const named = /Node\.js (\S+) or later \(or \d+\.x from (\S+), or \d+\.x from (\S+)\)/;
  const [, newest, newer, older] = named.exec(read(path).replaceAll("\n", " "))!;
  expect(`^${older} || ^${newer} || >=${newest}`).toBe(JSON.parse(read("package.json")).engines.node);
});
