import { join } from "node:path";
import { installOnce } from "../runner/cache.ts";
import { CACHE_ROOT, type InstalledProgram, runSetup } from "../runner/mod.ts";

/** The interpreter of a virtual environment with these packages, such as "requests==2.34.2". */
export function pythonWith(name: string, ...packages: string[]): InstalledProgram {
  const directory = join(CACHE_ROOT, "programs", `python-${name}`);
  const path = join(directory, "bin/python");
  const provide = () =>
    installOnce(directory, packages.join(" "), () => {
      runSetup(["python3", "-m", "venv", directory]);
      runSetup([path, "-m", "pip", "install", "--quiet", ...packages]);
    });
  return { provide, path };
}

export const PYTHON_GENERATOR: InstalledProgram = pythonWith("generator", "grpcio-tools==1.85.1");

export const PYTHON_CLIENTS: InstalledProgram = pythonWith(
  "clients",
  ...["aetcd==1.0.0", "etcd3gw==2.7.0", "grpcio==1.85.1", "protobuf==7.36.2", "requests==2.34.2"],
);
