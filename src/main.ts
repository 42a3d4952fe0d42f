// This import comes first: it may restart the process, and any module before it would be loaded twice.
import { ADDED_VARIABLES, restartAsServer, restartForMemoryLock } from "./restart.ts";
import { handleProcessSignals, handleServerSignals, run } from "./cli/mod.ts";

handleProcessSignals();
const host = {
  addedVariables: ADDED_VARIABLES,
  async prepareServer() {
    restartAsServer();
    await handleServerSignals();
  },
  prepareMemoryLock: restartForMemoryLock,
};
// The first two entries of argv are the runtime's; argv0 is the name the executable was called by.
process.exit(await run([process.argv0, ...process.argv.slice(2)], process.env, host));
