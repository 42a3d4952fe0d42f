/** The TypeScript client of any checkout, as one file that Node.js can import. */
import { join } from "node:path";

const MODULES = { grpc: "src/client/grpc/mod.ts", fetch: "src/client/mod.ts" };
export type Transport = keyof typeof MODULES;
export const TRANSPORTS = Object.keys(MODULES) as Transport[];

/** Writes the client of `checkout` as JavaScript into `directory`, and resolves to its path. */
export async function bundle(checkout: string, transport: Transport, directory: string): Promise<string> {
  const { outputs } = await Bun.build({ entrypoints: [join(checkout, MODULES[transport])], external: ["node:*"] });
  const path = join(directory, `${transport}.mjs`);
  await Bun.write(path, outputs[0]);
  return path;
}
