/** Kubernetes' own programs. conda-forge has them up to 1.34, and a build from source takes about ten minutes of CPU time. */
import { fromConda, type InstalledProgram } from "../../runner/mod.ts";
import { goProgram, type Program, programPath } from "../tools.ts";

/** The package's dependencies are the programs of nodes. */
const serverProgram = (name: string): InstalledProgram =>
  fromConda("kubernetes-server=1.34.3", name, { withoutDependencies: true });

export const API_SERVER: InstalledProgram = serverProgram("kube-apiserver");
export const CONTROLLER_MANAGER: InstalledProgram = serverProgram("kube-controller-manager");

const builtProgram = (name: Program): InstalledProgram => ({
  ...goProgram(name),
  get path() {
    return programPath(name);
  },
});

/** The first version that lists through RangeStream. */
export const API_SERVER_1_37: InstalledProgram = builtProgram("kube-apiserver-1.37");
/** The first version that deletes all unavailable pods of an old revision at once, by default. */
export const STATEFUL_SET_CONTROLLER_1_37: InstalledProgram = builtProgram("statefulset-1.37");
