/** npm's `version` script: copies the version from package.json into the files that cannot read it there. */

import { readFile, writeFile } from "node:fs/promises";

const COPIES: Readonly<Record<string, RegExp>> = {
  "src/base/version.ts": /(?<=KEELSON_VERSION = ")[^"]+/g,
  "deploy/compose.yaml": /(?<=KEELSON_IMAGE:-keelson:)[^}]+/g,
  "deploy/helm/keelson/Chart.yaml": /(?<=^version: |^appVersion: ")[^"\n]+/gm,
};

const { version } = JSON.parse(await readFile("package.json", "utf8"));
for (const [path, pattern] of Object.entries(COPIES)) {
  await writeFile(path, (await readFile(path, "utf8")).replace(pattern, version));
}
