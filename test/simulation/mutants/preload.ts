/** For `bun test --preload`: loads the sources with the seeded bug that `KEELSON_SEEDED_BUG` names. */

import { join } from "node:path";
import { withChangedSources } from "../../harness/changed_sources.ts";
import { ROOT, withChanges } from "./change.ts";
import { seededBugs } from "./seeded.ts";

const { changes } = seededBugs().find(({ name }) => name === process.env.KEELSON_SEEDED_BUG)!;
await withChangedSources(
  new Map(changes.map(({ file }) => [file, (text: string) => withChanges(text, file, changes)])),
  () => Promise.all(changes.map(({ file }) => import(join(ROOT, file)))),
);
