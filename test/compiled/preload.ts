/** Checks that the tests run as machine code, and tells main.ts which modules they have loaded. */
import { afterAll, expect } from "bun:test";
import { writeFileSync } from "node:fs";

// Compiled code has no source text, as in the executable.
expect(String(() => "source")).toContain("[native code]");

afterAll(() => writeFileSync(process.env.KEELSON_LOADED_MODULES!, JSON.stringify(Object.keys(require.cache))));
