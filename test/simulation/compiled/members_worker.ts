/** The entry point of the compiled world of members. It runs only in the copy that build.ts makes. */

import { runSeed } from "../seed.ts";
import { serveSeeds } from "../serve.ts";

serveSeeds(runSeed);
