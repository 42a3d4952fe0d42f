/**
 * What Kubernetes' controllers and DNS do with the release's StatefulSet and Services: pods are created and deleted in
 * parallel, and replaced one at a time from the highest ordinal once all are ready.
 */
import { rmSync } from "node:fs";
import { delay } from "../process.ts";
import { claimPath, KubeletPod, type Node, type PodTemplate } from "./kubelet.ts";
import { CORE, NAME, NAMESPACE, STATEFUL_SET } from "./release.ts";

interface Spec {
  readonly replicas: number;
  readonly serviceName: string;
  readonly podManagementPolicy: string;
  readonly template: PodTemplate;
}

interface Service {
  readonly metadata: { readonly name: string };
  readonly spec: { readonly publishNotReadyAddresses?: boolean };
}

const TICK_MS = 250;
const STEP_MS_MAX = 120_000;

export function serviceHost(name: string): string {
  return `${name}.${NAMESPACE}.svc.cluster.local`;
}

export class StatefulSet {
  /** By ordinal. */
  readonly pods: (KubeletPod | undefined)[] = [];
  readonly #node: Node;
  #spec: Spec | undefined;

  constructor(node: Node) {
    this.#node = node;
    node.context.adopt({
      stop: () => Promise.resolve(),
      logTail: () => this.#running.map((pod) => pod.logTail()).join(""),
    });
  }

  get ready(): KubeletPod[] {
    return this.#running.filter(({ isReady }) => isReady);
  }

  /** The controllers work only during this call. */
  async runUntil(what: string, isSo: () => boolean | Promise<boolean>): Promise<void> {
    for (const endMs = performance.now() + STEP_MS_MAX; performance.now() < endMs; await delay(TICK_MS)) {
      await this.#reconcile();
      if (await isSo()) return;
    }
    throw new Error(`not within ${STEP_MS_MAX / 1000} s: ${what}`);
  }

  /** Runs until the cluster is exactly `size` voters, whose pods are ready and up to date. */
  settle(size: number): Promise<void> {
    const names = Array.from({ length: size }, (_, ordinal) => `${NAME}-${ordinal}`).join();
    return this.runUntil(`${names} are ready, and the only voters`, async () => {
      return this.ready.map(({ pod }) => pod.name).join() === names && this.#outdated === undefined &&
        (await this.#voters())?.join() === names;
    });
  }

  /** The pod's node dies with its disk. */
  async loseVolume(ordinal: number): Promise<void> {
    await this.#delete(this.pods[ordinal]!, "SIGKILL");
    rmSync(claimPath(this.#node.context, `${NAME}-${ordinal}`), { recursive: true });
  }

  get #running(): KubeletPod[] {
    return this.pods.filter((pod) => pod !== undefined);
  }

  get #outdated(): KubeletPod | undefined {
    return this.#running.findLast(({ template }) => JSON.stringify(template) !== JSON.stringify(this.#spec!.template));
  }

  async #reconcile(): Promise<void> {
    const { spec } = (await this.#node.release.get<{ spec: Spec }>(STATEFUL_SET))!;
    if (spec.podManagementPolicy !== "Parallel") throw new Error("only the policy Parallel is emulated");
    this.#spec = spec;
    const surplus = this.pods.slice(spec.replicas).filter((pod) => pod !== undefined);
    if (surplus.length > 0) await this.#evict(surplus);
    else if (this.ready.length === spec.replicas && this.#outdated) await this.#evict([this.#outdated]);
    for (let ordinal = 0; ordinal < spec.replicas; ordinal++) {
      this.pods[ordinal] ??= await this.#create(`${NAME}-${ordinal}`, spec);
    }
    await this.#publishDns();
    await Promise.all(this.#running.map((pod) => this.#tick(pod)));
    // This may be the last round, and the pods that have just become ready may be the Service's first.
    await this.#publishDns();
  }

  async #create(name: string, { template, serviceName }: Spec): Promise<KubeletPod> {
    const claim = { name: "data", persistentVolumeClaim: { claimName: `data-${name}` } };
    await this.#node.release.send("POST", `${CORE}/pods`, {
      metadata: { ...template.metadata, name },
      spec: { ...template.spec, volumes: [...template.spec.volumes, claim] },
    });
    return await KubeletPod.start(this.#node, name, serviceHost(serviceName), template);
  }

  async #tick(running: KubeletPod): Promise<void> {
    const wasReady = running.isReady;
    await running.tick();
    if (running.isReady === wasReady) return;
    const status = { conditions: [{ type: "Ready", status: running.isReady ? "True" : "False" }] };
    await this.#node.release.send("PATCH", `${CORE}/pods/${running.pod.name}/status`, { status });
  }

  /** Throws if the pods that stay are not a quorum. */
  async #evict(leaving: readonly KubeletPod[]): Promise<void> {
    const voters = await this.#voters();
    if (voters === undefined) throw new Error("pods are to be deleted while no member responds");
    const staying = this.#running.filter((each) => !leaving.includes(each) && voters.includes(each.pod.name));
    if (voters.length > 1 && 2 * staying.length <= voters.length) {
      throw new Error(`deleting ${leaving.map(({ pod }) => pod.name)} loses the quorum of ${voters}`);
    }
    await Promise.all(leaving.map((pod) => this.#delete(pod, "SIGTERM")));
  }

  async #delete(running: KubeletPod, signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    this.pods[this.pods.indexOf(running)] = undefined;
    await running.pod.stop(signal);
    await running.pod.delete();
    await this.#node.release.send("DELETE", `${CORE}/pods/${running.pod.name}`);
  }

  /** A Service's name resolves to its pods here, since there is no proxy for a cluster IP. */
  async #publishDns(): Promise<void> {
    const { release, network: { hosts } } = this.#node;
    const { items } = (await release.get<{ items: Service[] }>(`${CORE}/services`))!;
    for (const name of Object.keys(hosts)) delete hosts[name];
    for (const { metadata: { name }, spec } of items) {
      const pods = (spec.publishNotReadyAddresses ? this.#running : this.ready).map(({ pod }) => pod);
      if (pods.length > 0) hosts[serviceHost(name)] = pods.map(({ address }) => address);
      if (name === this.#spec!.serviceName) {
        for (const pod of pods) hosts[`${pod.name}.${serviceHost(name)}`] = pod.address;
      }
    }
  }

  /** Sorted names; undefined if the first pod does not respond. */
  async #voters(): Promise<string[] | undefined> {
    const { code, output } = await this.#running[0]!.keelson("member", "list", "-w", "json");
    if (code !== 0) return undefined;
    const { members } = JSON.parse(output) as { members: { name: string; isLearner?: boolean }[] };
    return members.filter(({ isLearner }) => !isLearner).map(({ name }) => name).sort();
  }
}
