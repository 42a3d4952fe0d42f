/** Settings for all tests. Bun loads this file first (bunfig.toml). */
import { afterEach } from "bun:test";
import fc from "fast-check";
import { installCrc32cLibrary } from "../../src/io/system/crc32c.ts";
import { runChecks } from "./held.ts";
import { seeds } from "./seeds.ts";

// No test may reach a real instance metadata service. Tests of the instance role pass an environment of their own.
process.env.AWS_EC2_METADATA_DISABLED = "true";

// Without a seed, fast-check draws other inputs in every run.
fc.configureGlobal({ seed: seeds([1])[0] });

// The first test that opens a real file would install it, so the others would depend on their order.
await installCrc32cLibrary();

afterEach(runChecks);
