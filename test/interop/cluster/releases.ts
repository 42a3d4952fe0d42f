/** The executable of the last release. As one of the `needs` of a case, it is built before any case runs. */
import { join } from "node:path";
import { builtCheckoutOf } from "../../drill/site/programs.ts";
import { LAST_RELEASE } from "../../runner/last_release.ts";
import type { InstalledProgram } from "../../runner/mod.ts";

export const RELEASE: InstalledProgram = {
  provide: () => void builtCheckoutOf(LAST_RELEASE),
  get path(): string {
    return join(builtCheckoutOf(LAST_RELEASE), "dist", "keelson");
  },
};
