/** The options of `bun build` for a test's own program, so that it is compiled as the executable is. */
import { CODE_OPTIONS, type Compilation } from "../../src/build/executable.ts";

/** The default is the kind of build that is shipped for this system. */
export function programOptions(compilation: Compilation = process.platform === "linux" ? "aot" : "jit"): string[] {
  return [...CODE_OPTIONS[compilation]];
}
