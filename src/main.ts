// Before all other modules, which it would be a waste to load twice.
import { ADDED_VARIABLES } from "./restart.ts";
import { handleProcessSignals, run } from "./cli/mod.ts";

handleProcessSignals();
// The first two entries of argv are the runtime's; argv0 is the name the executable was called by.
process.exit(await run([process.argv0, ...process.argv.slice(2)], process.env, ADDED_VARIABLES));
