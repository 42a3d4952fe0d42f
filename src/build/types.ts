/** Type declarations for the modules that the npm package exports. */

import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join, posix } from "node:path";
import { compile, declarationFiles } from "./reference/mod.ts";

const PROTOBUF = join(import.meta.dirname, "../../node_modules/@bufbuild/protobuf/dist/esm");
/**
 * Tells the compiler where the types of the peer dependency @bufbuild/protobuf are. It would not find them for output
 * that is outside the checkout.
 */
const PEER_PATHS = {
  "@bufbuild/protobuf": [join(PROTOBUF, "index.d.ts")],
  "@bufbuild/protobuf/*": [join(PROTOBUF, "*/index.d.ts")],
};

/**
 * Writes the declarations of `entries`, modules of src/`folder`, and of all modules that they refer to, to each output.
 */
export async function buildTypes(
  folder: string,
  entries: readonly string[],
  outputs: readonly string[],
): Promise<void> {
  const files = await declarationFiles(entries.map((module) => posix.join(folder, module)));
  const made = await mkdtemp(join(tmpdir(), "keelson-types-"));
  try {
    const modules = new Set(entries);
    // Modules from other folders of src go to shared/, because a path with "../" would lead out of the package.
    const placeOf = (module: string) => module.replace(/^\.\.\//, "shared/");
    for (const module of modules) {
      // Remove private members. Vue's `ref` maps a type to its public members, so `ref(client).value` would otherwise
      // not be a `Client`.
      const text = files.get(posix.join(folder, module))!.replace(
        /^ +(?:#private|(?:\/\*\*.*\n +)?private \w+);\n/gm,
        "",
      );
      const types = text.replace(/(?<=(?:from |import\()")(\.[^"]+)\.ts(?=")/g, (_, path: string) => {
        const other = posix.join(posix.dirname(module), path);
        modules.add(other);
        return `./${posix.relative(posix.dirname(`/${placeOf(module)}`), `/${placeOf(other)}`)}.js`;
      });
      for (const output of outputs) {
        const target = join(output, `${placeOf(module)}.d.ts`);
        await mkdir(dirname(target), { recursive: true });
        // Reference the types that `using` needs, since most programs do not list them in their `lib` setting.
        await writeFile(target, `/// <reference lib="esnext.disposable" />\n${types}`);
      }
    }
    // Check that the declarations compile in a project that has neither our settings nor Bun's types.
    await compile(made, {
      compilerOptions: {
        strict: true,
        noEmit: true,
        module: "nodenext",
        lib: ["ES2022", "DOM"],
        types: [],
        paths: PEER_PATHS,
      },
      files: entries.map((module) => join(outputs[0], `${module}.d.ts`)),
    });
  } finally {
    await rm(made, { recursive: true });
  }
}
