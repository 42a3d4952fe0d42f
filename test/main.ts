/** Runs one tier of the `*.test.ts` files: `bun test/main.ts quick|sweeps|nightly [ARGUMENTS OF bun test]`. */
import { spawnSync } from "node:child_process";

const TIERS: Record<string, string[] | undefined> = {
  quick: ["--path-ignore-patterns", "**/*.{sweep,nightly}.test.ts"],
  sweeps: [".sweep.test.ts"],
  nightly: [".nightly.test.ts"],
};

const [tier, ...rest] = process.argv.slice(2);
const selection = TIERS[tier];
if (selection === undefined) throw new Error(`name a tier: ${Object.keys(TIERS).join(", ")}`);

const args = ["test", "--parallel", "--no-isolate", "--timeout", "120000", ...selection, ...rest];
// No test may reach a real instance metadata service. `Bun.spawn` passes on the environment with which a process
// started, so the preload's setting alone would not reach the children of tests.
const env = { ...process.env, AWS_EC2_METADATA_DISABLED: "true" };
process.exit(spawnSync(process.execPath, args, { env, stdio: "inherit" }).status ?? 1);
