/** Java programs that run from one source file, with the libraries of the pom.xml beside it. */
import { join } from "node:path";
import { installOnce, stampOf } from "../runner/cache.ts";
import { CACHE_ROOT, onPath, type Requirement, runSetup } from "../runner/mod.ts";
import { INTEROP_DIRECTORY } from "./tools.ts";

const COPY_DEPENDENCIES = "org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies";

export interface JavaProgram extends Requirement {
  readonly command: readonly string[];
}

/** `folder` is in `clients`. */
export function javaProgram(folder: string, file: string): JavaProgram {
  const sources = join(INTEROP_DIRECTORY, "clients", folder);
  const jars = join(CACHE_ROOT, "programs", `maven-${folder}`);
  const maven = ["mvn", "-B", "-q", `-Dmaven.repo.local=${jars}/repository`, `-DoutputDirectory=${jars}`];
  return {
    command: ["java", "-XX:TieredStopAtLevel=1", "-cp", `${jars}/*`, join(sources, file)],
    provide() {
      onPath("java").provide();
      installOnce(jars, stampOf(sources, ["pom.xml"]), () => runSetup([...maven, COPY_DEPENDENCIES], sources));
    },
  };
}
