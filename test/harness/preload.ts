/** Settings for all tests. Bun loads this file first (bunfig.toml). */
import { afterEach } from "bun:test";
import { runChecks } from "./held.ts";

// No test may reach a real instance metadata service. Tests of the instance role pass an environment of their own.
process.env.AWS_EC2_METADATA_DISABLED = "true";

afterEach(runChecks);
