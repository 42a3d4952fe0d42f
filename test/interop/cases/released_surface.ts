import { resolve } from "node:path";
import { readSurface, releasedSurface, SURFACE_FLAGS } from "../../compatibility/surface.ts";
import type { Case } from "../context.ts";
import { MissingRequirement, PROJECT_DIRECTORY } from "../tools.ts";

export const releasedSurfaceCase: Case = {
  name: "released_surface",
  about: "every released command, flag, variable, route, RPC, field, metric, client export and chart value exists",
  async run(context) {
    const { settings: { subject }, directory } = context;
    if (/\s/.test(subject)) throw new MissingRequirement("needs an executable as the subject, to link it as etcdctl");
    const { url } = await context.start("subject", SURFACE_FLAGS);
    const current = await readSurface({ checkout: PROJECT_DIRECTORY, executable: resolve(subject), url, directory });
    const released = releasedSurface();
    const missing = released.filter((line) => !current.has(line));
    if (missing.length > 0) throw new Error(`${missing.length} released items are missing:\n${missing.join("\n")}`);
    return `${released.length} released items, ${current.size - released.length} new ones`;
  },
};
