/** The entry point of the compiled worlds of the simulated operating system. It runs only in the copy that build.ts makes. */

import { setMain } from "../os/commands.ts";
import { replaceGlobals } from "../os/globals.ts";
import { serveSeeds } from "../serve.ts";
import type { WorldChoice } from "../worlds.ts";

const world: WorldChoice = JSON.parse(process.argv[2]);

// A module may keep a global function when it is loaded, so the product is loaded after the replacement.
replaceGlobals();
setMain((require("../../../src/cli/mod.ts") as typeof import("../../../src/cli/mod.ts")).run);
if (world.kind === "deployments") {
  const { runDeployment } = require("../deployment/life.ts") as typeof import("../deployment/life.ts");
  serveSeeds((options) => runDeployment(options, world.features));
} else {
  serveSeeds((require("../programs/life.ts") as typeof import("../programs/life.ts")).runPrograms);
}
