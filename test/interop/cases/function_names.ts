import { gunzipSync } from "node:zlib";
import { until } from "../../harness/until.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import type { Case } from "../context.ts";
import { programPath } from "../tools.ts";

/** A minifier shortens the names of functions and private methods to three characters or fewer. */
const LONG_PRIVATE_NAME = /#[a-z][A-Za-z]{5,}/;
const LONG_FUNCTION_NAME = /(?:decode|apply|propose)[A-Z][a-z]+/;

export const functionNames: Case = {
  name: "function_names",
  about: "a CPU profile of the executable names functions and private methods as the source does",
  async run(context) {
    const server = await context.start("subject", ["--enable-pprof"]);
    const load = ["put", "--endpoint", server.endpoint, "--total", "2000", "--clients", "50"];
    let profiles = "";
    // A profile is a sample, and on a busy machine it may miss the load.
    await until(async () => {
      const [response] = await Promise.all([
        fetch(`${server.url}/debug/pprof/profile?seconds=1`),
        executeOrThrow(programPath("load"), load),
      ]);
      profiles += gunzipSync(await response.arrayBuffer()).toString("latin1");
      return LONG_PRIVATE_NAME.test(profiles) && LONG_FUNCTION_NAME.test(profiles);
    }, "a profile with readable names");
    return `${LONG_FUNCTION_NAME.exec(profiles)}, ${LONG_PRIVATE_NAME.exec(profiles)}`;
  },
};
