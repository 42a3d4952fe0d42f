/** Drives the Go program test/interop/fleet against a cluster with mTLS, and measures the members' CPU time around its steps. */
import { delay } from "../harness/until.ts";
import type { Cluster } from "../interop/cluster/cluster.ts";
import type { Member } from "../interop/cluster/member.ts";
import { programPath } from "../interop/tools.ts";
import { executeOrThrow } from "../processes/execute.ts";
import { agreedLeader } from "./cluster.ts";
import { cpuMicroseconds, type Figures, threadMicroseconds } from "./measure.ts";

const FLEET_TIMEOUT_MS = 15 * 60_000;

/** Logins cost little beside the rest. etcd would hash each service's password for 70 ms, and we once for all. */
export const FLEET_FLAGS = ["--bcrypt-cost", "4"];

type OnStep = (step: string, figures: Figures) => string | void | Promise<string | void>;

/** `first` is the member at which the first client begins. */
export async function runFleet(cluster: Cluster, args: string[], onStep: OnStep, first?: Member): Promise<void> {
  const members = cluster.members.toSorted((a, b) => Number(b === first) - Number(a === first));
  const failure = new AbortController();
  const flags = [
    ...["-endpoints", members.map((member) => member.secureUrl).join(",")],
    ...["-http-endpoints", members.map(({ url }) => url).join(","), "-certificates", cluster.directory],
  ];
  await executeOrThrow(programPath("fleet"), [...flags, ...args], {
    timeoutMs: FLEET_TIMEOUT_MS,
    signal: failure.signal,
    async onLine(line) {
      const { step, figures } = JSON.parse(line);
      try {
        return `${await onStep(step, figures) ?? ""}\n`;
      } catch (error) {
        failure.abort(error);
        return undefined;
      }
    },
  }).finally(() => failure.signal.throwIfAborted());
}

export async function enableAuth(cluster: Cluster): Promise<void> {
  await runFleet(cluster, ["auth"], () => {});
  cluster.login = "root:secret";
}

/**
 * Returns each step's measurements. They include the CPU time since the step "begin" in microseconds, divided by its
 * `count`.
 */
export async function measureSteps(cluster: Cluster, args: string[], first?: Member): Promise<Record<string, Figures>> {
  const steps: Record<string, Figures> = {};
  const cpu = () => cluster.members.reduce((sum, { pid }) => sum + threadMicroseconds(pid), 0);
  let before = 0;
  await runFleet(cluster, args, (step, figures) => {
    if (step === "begin") before = cpu();
    else steps[step] = figures.count === undefined ? figures : { cpu: (cpu() - before) / figures.count };
  }, first);
  return steps;
}

export type Fault = "follower" | "leader" | "rolling";

/**
 * Runs services through faults, for at least `ttl` seconds in all. It measures what they lost, the members' CPU
 * seconds, and for each fault the seconds until all services had seen a later change.
 */
export async function runServices(cluster: Cluster, count: number, ttl: number, faults: Fault[]): Promise<Figures> {
  const figures: Figures = { cpu: 0 };
  const stop = (member: Member, signal: NodeJS.Signals) => {
    figures.cpu += cpuMicroseconds(member.pid) / 1e6;
    return member.stop(signal);
  };
  async function* life(): AsyncGenerator<"change", void> {
    yield "change";
    for (const fault of faults) {
      const leader = await agreedLeader(cluster);
      const victims = { leader: [leader], follower: cluster.members.filter((one) => one !== leader).slice(0, 1) };
      for (const member of fault === "rolling" ? cluster.members : victims[fault]) {
        const startMs = performance.now();
        await stop(member, fault === "rolling" ? "SIGTERM" : "SIGKILL");
        yield "change";
        figures[fault] = Math.max(figures[fault] ?? 0, (performance.now() - startMs) / 1000);
        await member.start();
      }
    }
    // A lease that the last fault has cost would end within this time.
    await delay((ttl + 2) * 1000);
    yield "change";
    for (const { pid } of cluster.members) figures.cpu += cpuMicroseconds(pid) / 1e6;
  }
  const steps = life();
  await runFleet(cluster, ["-count", String(count), "-ttl", String(ttl), "services"], async (step, found) => {
    if (step !== "end") return (await steps.next()).value;
    Object.assign(figures, found);
  });
  return figures;
}
