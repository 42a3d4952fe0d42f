/** The executables of earlier releases. As the `needs` of a case, they are built before any case runs. */
import { join } from "node:path";
import { builtCheckoutOf } from "../../drill/site/programs.ts";
import type { InstalledProgram } from "../../runner/mod.ts";

export const RELEASE_0_1: InstalledProgram = releaseAt("e9063c1a");
export const RELEASE_0_2: InstalledProgram = releaseAt("39dba083");
export const RELEASE_0_3: InstalledProgram = releaseAt("0a9b5ff9");
export const RELEASE_0_4: InstalledProgram = releaseAt("25816405");
export const RELEASE_0_5: InstalledProgram = releaseAt("efcd7e03");
export const RELEASE_0_6: InstalledProgram = releaseAt("73b53e55");
export const RELEASE_0_7: InstalledProgram = releaseAt("fe076d1f");
export const RELEASE_0_8: InstalledProgram = releaseAt("d1a35f74");
export const RELEASE_0_9: InstalledProgram = releaseAt("592073c2");

/** The releases by the kinds of their members. */
export const RELEASES = {
  "keelson-0.1": RELEASE_0_1,
  "keelson-0.2": RELEASE_0_2,
  "keelson-0.3": RELEASE_0_3,
  "keelson-0.4": RELEASE_0_4,
  "keelson-0.5": RELEASE_0_5,
  "keelson-0.6": RELEASE_0_6,
  "keelson-0.7": RELEASE_0_7,
  "keelson-0.8": RELEASE_0_8,
  "keelson-0.9": RELEASE_0_9,
} as const;

function releaseAt(commit: string): InstalledProgram {
  return {
    provide: () => void builtCheckoutOf(commit),
    get path(): string {
      return join(builtCheckoutOf(commit), "dist", "keelson");
    },
  };
}
