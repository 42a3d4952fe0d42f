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
