/**
 * The one node of a Kubernetes cluster whose API server and controller manager are real. It stands in for the scheduler,
 * the kubelet, the Service proxy and DNS: it runs the pods that the controllers create, and resolves the names of the
 * endpoints that they publish.
 */
import { once } from "node:events";
import { readFileSync, rmSync } from "node:fs";
import { createServer as createTlsServer } from "node:https";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { delay } from "../../harness/until.ts";
import { Process } from "../../processes/process.ts";
import { ROOT_USER } from "../../runner/mod.ts";
import type { Context } from "../context.ts";
import { KUBECTL } from "../deploy/control_plane.ts";
import { API_SERVER, CONTROLLER_MANAGER } from "../kubernetes/install.ts";
import { claimPath, KubeletPod, type Node, type PodObject, serviceHost } from "./kubelet.ts";
import { startNetwork } from "./pods.ts";
import { CORE, HELM, JOBS, NAME, NAMESPACE, Release, STATEFUL_SET } from "./release.ts";

interface EndpointSlice {
  readonly metadata: { readonly labels: Readonly<Record<string, string>> };
  readonly endpoints: readonly { addresses: string[]; hostname?: string; conditions: { ready: boolean } }[] | null;
}

interface StatefulSet {
  readonly metadata: { readonly generation: number };
  readonly spec: { readonly replicas: number };
  readonly status: { readonly observedGeneration?: number; readonly updateRevision?: string };
}

interface WorkerOptions {
  /** The path of a program that replaces the StatefulSet controller of the controller manager. */
  readonly statefulSetController?: string;
  readonly delaysReadiness?: boolean;
}

export const POD_NEEDS = [HELM, KUBECTL, API_SERVER, CONTROLLER_MANAGER, ROOT_USER];

const NODE_NAME = "worker";
const TICK_MS = 250;
const STEP_MS_MAX = 600_000;

export class Worker {
  readonly node: Node;
  /** A pod for which this is true stays Pending. */
  isUnschedulable: (pod: PodObject) => boolean = () => false;
  /** The pods by the UID of their objects. */
  readonly #pods = new Map<string, KubeletPod>();
  readonly #terminating = new Set<KubeletPod>();
  #objects: readonly PodObject[] = [];
  #failure: unknown;

  static async start(
    context: Context,
    { statefulSetController, delaysReadiness }: WorkerOptions = {},
  ): Promise<Worker> {
    const network = await startNetwork(context);
    const release = await Release.prepare(context, [network.gateway]);
    await release.send("POST", "/api/v1/nodes", { metadata: { name: NODE_NAME }, status: await serveLogs(context) });
    const kubeconfig = join(context.directory, "kubeconfig");
    const launch = (name: string, ...command: string[]) =>
      context.adopt(new Process(join(context.directory, `${name}.log`)).launch(command));
    const controllers = `${statefulSetController ? "" : "statefulset,"}job,endpointslice,garbagecollector`;
    const flags = [
      `--kubeconfig=${kubeconfig}`,
      `--controllers=${controllers}`,
      "--leader-elect=false",
      "--secure-port=0",
    ];
    launch("controller-manager", CONTROLLER_MANAGER.path, ...flags);
    if (statefulSetController) launch("statefulset-controller", statefulSetController, kubeconfig);
    const worker = new Worker({ context, release, network, images: new Map(), delaysReadiness });
    worker.forward(Number(new URL(release.api.url).port));
    release.during = async (work) => {
      let isDone = false;
      const watched = work.finally(() => isDone = true);
      await worker.runUntil("the command ends", () => isDone);
      return watched;
    };
    return worker;
  }

  private constructor(node: Node) {
    this.node = node;
    node.context.adopt({
      stop: () => Promise.resolve(),
      logTail: () => [...this.#pods.values()].map((pod) => pod.logTail()).join(""),
    });
  }

  /** The running pods of the StatefulSet, by ordinal. */
  get members(): KubeletPod[] {
    return [...this.#pods.values()].filter(({ object, isStopped }) =>
      object.spec.restartPolicy === "Always" && !isStopped
    )
      .sort((a, b) => a.pod.name.localeCompare(b.pod.name));
  }

  get ready(): KubeletPod[] {
    return this.members.filter(({ isReady }) => isReady);
  }

  /** The node works only during this call. */
  async runUntil(what: string, isSo: () => boolean | Promise<boolean>): Promise<void> {
    for (const endMs = performance.now() + STEP_MS_MAX; performance.now() < endMs; await delay(TICK_MS)) {
      await this.#reconcile();
      if (this.#failure !== undefined) throw this.#failure;
      if (await isSo()) return;
    }
    throw new Error(`not within ${STEP_MS_MAX / 1000} s: ${what}`);
  }

  /** Runs until the cluster is exactly `size` voters, whose pods are ready and up to date. */
  settle(size: number): Promise<void> {
    const { release, network } = this.node;
    const names = Array.from({ length: size }, (_, ordinal) => `${NAME}-${ordinal}`).join();
    return this.runUntil(`${names} are ready, and the only voters`, async () => {
      const { metadata, spec, status } = (await release.get<StatefulSet>(STATEFUL_SET))!;
      const isCurrent = ({ object }: KubeletPod) =>
        object.metadata.labels["controller-revision-hash"] === status.updateRevision;
      return status.observedGeneration === metadata.generation && this.members.length === spec.replicas &&
        this.members.every(isCurrent) && this.#terminating.size === 0 &&
        this.ready.map(({ pod }) => pod.name).join() === names && network.hosts[serviceHost(NAME)]?.length === size &&
        (await votersOf(this.members[0]))?.join() === names;
    });
  }

  /** Runs until the member pods are gone, with their objects. */
  drain(): Promise<void> {
    return this.runUntil(
      "no member pod is left",
      () => this.#objects.every(({ spec }) => spec.restartPolicy !== "Always"),
    );
  }

  /** Runs until the Job of this component has ended, and returns what it has printed. Throws if it has failed. */
  async completeJob(component: string): Promise<string> {
    type Job = { metadata: { name: string }; status: { succeeded?: number; failed?: number } };
    const path = `${JOBS}?labelSelector=app.kubernetes.io/component=${component}`;
    let job: Job | undefined;
    await this.runUntil(`the Job ${component} succeeds`, async () => {
      [job] = (await this.node.release.get<{ items: Job[] }>(path))!.items;
      return job?.status.succeeded === 1 || job?.status.failed !== undefined;
    });
    const { pod } = [...this.#pods.values()].findLast(({ pod }) => pod.name.startsWith(job!.metadata.name))!;
    const log = readFileSync(pod.logPath, "utf8");
    if (job!.status.succeeded !== 1) throw new Error(`the Job ${component} has failed:\n${log}`);
    return log;
  }

  /** The pod's machine dies, and the operator deletes the pod by force. */
  async crash(ordinal: number): Promise<void> {
    await this.#remove(this.members.find(({ pod }) => pod.name === `${NAME}-${ordinal}`)!, "SIGKILL");
  }

  /** Like `crash`, but the pod's disk is lost too. */
  async loseVolume(ordinal: number): Promise<void> {
    await this.crash(ordinal);
    rmSync(claimPath(this.node.context, `${NAME}-${ordinal}`), { recursive: true });
  }

  /** Lets pods reach a port of this machine's loopback address at the address of their network's bridge. */
  forward(port: number): void {
    const { context, network } = this.node;
    const server = createServer((client) => {
      const target = connect(port, "127.0.0.1").on("error", () => client.destroy());
      client.on("error", () => target.destroy()).pipe(target).pipe(client);
    }).listen(port, network.gateway);
    context.adopt({ stop: () => Promise.resolve(server.close()), logTail: () => "" });
  }

  async #reconcile(): Promise<void> {
    const { release } = this.node;
    this.#objects = (await release.get<{ items: PodObject[] }>(`${CORE}/pods`))!.items;
    for (const object of this.#objects) {
      const { name, uid, deletionTimestamp } = object.metadata;
      const running = this.#pods.get(uid);
      if (deletionTimestamp !== undefined) {
        if (running === undefined || running.isStopped || this.#terminating.has(running)) continue;
        this.#terminating.add(running);
        this.#inBackground(this.#terminate(running).finally(() => this.#terminating.delete(running)));
      } else if (object.spec.nodeName === undefined && !this.isUnschedulable(object)) {
        // The controller may have deleted the pod since it was listed.
        const binding = { metadata: { name, uid }, target: { name: NODE_NAME } };
        if ((await release.api.call("POST", `${CORE}/pods/${name}/binding`, binding)).code === 201) {
          await this.#start(object);
        }
      }
    }
    await this.#publishDns();
    await Promise.all(this.members.map((pod) => this.#tick(pod)));
  }

  async #start(object: PodObject): Promise<void> {
    const created = await KubeletPod.create(this.node, object);
    this.#pods.set(object.metadata.uid, created);
    const { address } = created.pod;
    await this.#report(created, { phase: "Running", podIP: address, podIPs: [{ ip: address }] });
    this.#inBackground(
      created.run().then(async (code) => {
        if (object.spec.restartPolicy === "Always") return;
        await this.#report(created, { phase: code === 0 ? "Succeeded" : "Failed" });
      }),
    );
  }

  async #tick(running: KubeletPod): Promise<void> {
    const wasReady = running.isReady;
    await running.tick();
    if (running.isReady === wasReady) return;
    const status = running.isReady ? "True" : "False";
    await this.#report(running, { conditions: [{ type: "Ready", status, lastTransitionTime: new Date() }] });
  }

  async #report({ object: { metadata: { name, uid } }, isStopped }: KubeletPod, status: object): Promise<void> {
    if (isStopped) return;
    const { code, body } = await this.node.release.api.call("PATCH", `${CORE}/pods/${name}/status`, {
      metadata: { uid },
      status,
    });
    // The pod may have been deleted meanwhile.
    if (code !== 200 && this.#pods.has(uid)) throw new Error(`the status of ${name}: ${code} ${body.message}`);
  }

  /** Throws if the pods that stay are not a quorum, unless the whole cluster is being stopped. */
  async #terminate(leaving: KubeletPod): Promise<void> {
    await leaving.preStop();
    const set = await this.node.release.get<StatefulSet>(STATEFUL_SET);
    if (leaving.isReady && set !== undefined && set.spec.replicas > 0) {
      const voters = await votersOf(leaving) ?? [];
      const staying = this.members.filter((each) => each !== leaving && voters.includes(each.pod.name));
      if (voters.length > 1 && 2 * staying.length <= voters.length) {
        throw new Error(`stopping ${leaving.pod.name} loses the quorum of ${voters}`);
      }
    }
    await this.#remove(leaving, "SIGTERM");
  }

  async #remove(running: KubeletPod, signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    const { name, uid } = running.object.metadata;
    running.isStopped = true;
    await running.pod.stop(signal);
    await running.pod.delete();
    this.#pods.delete(uid);
    await this.node.release.api.call("DELETE", `${CORE}/pods/${name}`, {
      gracePeriodSeconds: 0,
      preconditions: { uid },
    });
  }

  #inBackground(work: Promise<void>): void {
    work.catch((error) => this.#failure ??= error);
  }

  /** A Service's name resolves to its ready endpoints here, since there is no proxy for a cluster IP. */
  async #publishDns(): Promise<void> {
    const { release, network: { hosts } } = this.node;
    const path = `/apis/discovery.k8s.io/v1/namespaces/${NAMESPACE}/endpointslices`;
    const { items } = (await release.get<{ items: EndpointSlice[] }>(path))!;
    for (const name of Object.keys(hosts)) delete hosts[name];
    for (const { metadata, endpoints } of items) {
      const service = serviceHost(metadata.labels["kubernetes.io/service-name"]);
      for (const { addresses, hostname } of (endpoints ?? []).filter(({ conditions }) => conditions.ready)) {
        hosts[service] = [...hosts[service] ?? [], ...addresses];
        if (hostname !== undefined) hosts[`${hostname}.${service}`] = addresses;
      }
    }
  }
}

/** Serves containers' logs to the API server, for `kubectl logs` and Helm. Resolves to the Node's status. */
async function serveLogs(context: Context): Promise<object> {
  const read = (name: string): string => readFileSync(join(context.directory, name), "utf8");
  const Port = context.takePort();
  const server = createTlsServer({ cert: read("admin.crt"), key: read("admin.key") }, ({ url }, response) => {
    const [, , , pod] = url!.split("/");
    response.end(read(`${pod}.log`));
  });
  await once(server.listen(Port, "127.0.0.1"), "listening");
  context.adopt({ stop: () => Promise.resolve(server.close()), logTail: () => "" });
  return { addresses: [{ type: "InternalIP", address: "127.0.0.1" }], daemonEndpoints: { kubeletEndpoint: { Port } } };
}

/** Sorted names; undefined if the pod does not respond. */
async function votersOf(pod: KubeletPod): Promise<string[] | undefined> {
  const { code, output } = await pod.keelson("member", "list", "-w", "json");
  if (code !== 0) return undefined;
  const { members } = JSON.parse(output) as { members: { name: string; isLearner?: boolean }[] };
  return members.filter(({ isLearner }) => !isLearner).map(({ name }) => name).sort();
}
