import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { KEELSON_VERSION } from "../../src/base/version.ts";

const read = (path: string) => readFileSync(new URL(`../../${path}`, import.meta.url), "utf8");

test("the Helm chart and the Compose file deploy this version", () => {
  expect(read("deploy/helm/keelson/Chart.yaml")).toContain(`appVersion: "${KEELSON_VERSION}"`);
  expect(read("deploy/compose.yaml")).toContain(`keelson:${KEELSON_VERSION}}`);
});
