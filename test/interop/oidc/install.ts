/** Keycloak's server distribution, which its makers publish as a Maven artifact. */
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { installOnce } from "../../runner/cache.ts";
import { CACHE_ROOT, type InstalledProgram, onPath, runSetup } from "../../runner/mod.ts";

const VERSION = "26.4.7";
const COPY = "org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy";
const HOME = join(CACHE_ROOT, "programs", "keycloak");

export const KEYCLOAK: InstalledProgram = {
  path: join(HOME, "bin", "kc.sh"),
  provide() {
    onPath("java").provide();
    installOnce(HOME, VERSION, () => {
      const download = join(HOME, "download");
      mkdirSync(download, { recursive: true });
      runSetup([
        ...["mvn", "-B", "-q", `-Dmaven.repo.local=${download}/repository`, `-DoutputDirectory=${download}`],
        ...[`-Dartifact=org.keycloak:keycloak-quarkus-dist:${VERSION}:tar.gz`, COPY],
      ], download);
      runSetup(["tar", "-xzf", `download/keycloak-quarkus-dist-${VERSION}.tar.gz`, "--strip-components=1"], HOME);
      rmSync(download, { recursive: true });
      // Without this build, every start would repeat it, and would write to the shared installation.
      runSetup([KEYCLOAK.path, "build", "--db=dev-file"]);
    });
  },
};
