import { ask } from "../../parts/ask.tsx";
import { withVisibleBlanks } from "../../../base/text/key_text.ts";
import type { Written } from "../../parts/write.tsx";

/** Calls `create`, after a confirmation if the name has blanks that are easily overlooked. */
export async function createNamed(name: string, create: () => Promise<Written>): Promise<Written | void> {
  const shown = withVisibleBlanks(name);
  if (shown === name) return await create();
  const text = `The name is shown as ${shown}. Clients and commands must give it with exactly this white space.`;
  ask({ title: "Keep the white space in this name?", text, action: "Create anyway", run: create });
}
