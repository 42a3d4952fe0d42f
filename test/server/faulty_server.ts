/** A server from the sources, with the faults of seeded_faults.ts. */

import "./seeded_faults.ts";

await import("../../src/main.ts");
