/** A key's history as commands. */

import { computed } from "@preact/signals";
import { keyBytes } from "../../base/text/key_text.ts";
import { Inspect } from "../../client/messages/mod.ts";
import { overview } from "../cluster.ts";
import { base64, bytesLiteral, type Commands, curlCall, typescript, watchCommand } from "../parts/command.tsx";

/** The oldest revision from which a watch can start. */
const firstRevision = computed(() => overview.value?.compact_revision || 1n);

export function commandsOf(key: string): Commands {
  return {
    keelson: watchCommand(key || "app/theme", `--rev ${firstRevision.value} --prev-kv`),
    curl: curlCall(Inspect.history, { key: base64(keyBytes(key || "app/theme")) }),
    typescript: typescript(
      `const { changes } = await etcd.call(Inspect.history, {\n  key: ${bytesLiteral(key || "app/theme")},\n});`,
      "Inspect",
    ),
  };
}
