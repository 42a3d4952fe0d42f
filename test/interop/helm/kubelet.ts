/** One pod of the API server, run as a kubelet would: its arguments, variables, volumes, user, probes and preStop hook. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { mountsOf } from "../../drill/site/programs.ts";
import type { CommandResult, Mount, Pod } from "../../robustness/pods/pod.ts";
import type { PodNetwork } from "../../robustness/pods/pod_network.ts";
import type { Context } from "../context.ts";
import { entryPoint, makeVolume, placeFile } from "./pods.ts";
import { CORE, NAMESPACE, type Release } from "./release.ts";

interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string };
  readonly initialDelaySeconds?: number;
  readonly periodSeconds: number;
  readonly timeoutSeconds: number;
  readonly failureThreshold: number;
}

interface Source {
  readonly configMap?: { readonly name: string };
  readonly secret?: { readonly name: string };
}

interface Volume {
  readonly name: string;
  readonly secret?: { readonly secretName: string; readonly defaultMode: number };
  readonly projected?: { readonly sources: readonly Source[]; readonly defaultMode: number };
  readonly persistentVolumeClaim?: { readonly claimName: string };
}

export interface PodObject {
  readonly metadata: {
    readonly name: string;
    readonly uid: string;
    readonly labels: Readonly<Record<string, string>>;
    readonly deletionTimestamp?: string;
  };
  readonly spec: {
    readonly nodeName?: string;
    readonly subdomain?: string;
    readonly restartPolicy: string;
    readonly serviceAccountName?: string;
    readonly automountServiceAccountToken: boolean;
    readonly securityContext: { readonly runAsUser: number; readonly fsGroup: number };
    readonly terminationGracePeriodSeconds: number;
    readonly volumes?: readonly Volume[];
    readonly containers: readonly [{
      readonly image: string;
      readonly lifecycle?: { readonly preStop: { readonly exec: { readonly command: readonly string[] } } };
      readonly args: readonly string[];
      readonly env?: readonly { name: string; value?: string; valueFrom?: { fieldRef?: { fieldPath: string } } }[];
      readonly resources?: { readonly requests?: { readonly memory?: string } };
      readonly envFrom?: readonly { secretRef: { name: string } }[];
      readonly ports: readonly { name: string; containerPort: number }[];
      readonly volumeMounts?: readonly { name: string; mountPath: string; readOnly?: boolean }[];
      readonly startupProbe: Probe;
      readonly livenessProbe: Probe;
      readonly readinessProbe: Probe;
    }];
  };
}

export interface Node {
  readonly context: Context;
  readonly release: Release;
  readonly network: PodNetwork;
  /** The commands of images that do not hold the subject, by repository. */
  readonly images: Map<string, readonly string[]>;
  /** Whether probes wait for their `initialDelaySeconds`. This node caches no DNS record, so most cases save that time. */
  readonly delaysReadiness?: boolean;
}

/** A kubelet needs up to 90 s to update files, each at its own time. Here it is up to this long. */
const SYNC_MS_MAX = 6000;

const SERVICE_ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount";

export function claimPath({ directory }: Context, podName: string): string {
  return join(directory, `data-${podName}`);
}

export function serviceHost(name: string): string {
  return `${name}.${NAMESPACE}.svc.cluster.local`;
}

export class KubeletPod {
  readonly object: PodObject;
  readonly pod: Pod;
  readonly createdMs: number = performance.now();
  isReady = false;
  /** The container has been sent a signal. */
  isStopped = false;
  readonly #node: Node;
  readonly #environment: Record<string, string>;
  readonly #probes = new Map<Probe, { dueMs: number; failureCount: number }>();
  #hasStarted = false;
  #syncDueMs = 0;

  /** The pod with its volumes. `run` starts its container. */
  static async create(node: Node, object: PodObject): Promise<KubeletPod> {
    const { metadata: { name }, spec: { volumes = [], containers: [container], securityContext, subdomain } } = object;
    const mounts = (container.volumeMounts ?? []).map(({ name: volume, mountPath, readOnly }): Mount => {
      const claim = volumes.find((each) => each.name === volume)!.persistentVolumeClaim?.claimName;
      const path = join(node.context.directory, claim ?? `${volume}-${name}`);
      return { source: makeVolume(path, securityContext.fsGroup), target: mountPath, isReadOnly: readOnly };
    });
    mounts.push(...mountsOf(entryPointOf(node, object)));
    if (object.spec.automountServiceAccountToken) mounts.push(await serviceAccountMount(node, object));
    const domain = subdomain && serviceHost(subdomain);
    const created = new KubeletPod(node, object, await node.network.createPod({ name, domain, mounts }));
    await created.#syncFiles();
    for (const { secretRef } of container.envFrom ?? []) {
      const { data } = (await node.release.get<{ data: Record<string, string> }>(`${CORE}/secrets/${secretRef.name}`))!;
      for (const [key, text] of Object.entries(data)) created.#environment[key] ??= atob(text);
    }
    return created;
  }

  private constructor(node: Node, object: PodObject, pod: Pod) {
    this.#node = node;
    this.object = object;
    this.pod = pod;
    const fields: Record<string, string> = { "metadata.name": pod.name };
    const [{ env = [], resources }] = object.spec.containers;
    // The chart's only `resourceFieldRef` is the memory request.
    const requestSize = String(2 ** 20 * Number(/^(\d+)Mi$/.exec(resources?.requests?.memory ?? "0Mi")![1]));
    this.#environment = {
      KUBERNETES_SERVICE_HOST: node.network.gateway,
      KUBERNETES_SERVICE_PORT: new URL(node.release.api.url).port,
      ...Object.fromEntries(
        env.map((
          { name, value, valueFrom },
        ) => [name, value ?? (valueFrom!.fieldRef ? fields[valueFrom!.fieldRef.fieldPath]! : requestSize)]),
      ),
    };
  }

  /** Resolves to the container's exit code. */
  async run(): Promise<number | null> {
    const args = this.object.spec.containers[0].args
      .map((arg) => arg.replace(/\$\((\w+)\)/g, (all, key) => this.#environment[key] ?? all));
    return (await this.pod.start([...entryPointOf(this.#node, this.object), ...args], this.#options)).code;
  }

  /** `kubectl exec POD -- keelson ARGS`. */
  keelson(...args: string[]): Promise<CommandResult> {
    return this.pod.exec([...entryPointOf(this.#node, this.object), ...args], this.#options);
  }

  /** Throws unless the hook, if there is one, succeeds. */
  async preStop(): Promise<void> {
    const [program, ...args] = this.object.spec.containers[0].lifecycle?.preStop.exec.command ?? [];
    if (program === undefined) return;
    const { code, errors } = await this.keelson(...args);
    if (program !== "keelson" || code !== 0) throw new Error(`the preStop hook of ${this.pod.name}: ${code} ${errors}`);
  }

  /** Throws where a kubelet would restart the container: no step of the cases may need that. */
  async tick(): Promise<void> {
    const { startupProbe, livenessProbe, readinessProbe } = this.object.spec.containers[0];
    if (this.isStopped) return;
    if (!this.pod.isRunning) throw new Error(`the container of ${this.pod.name} has exited`);
    if (performance.now() >= this.#syncDueMs) await this.#syncFiles();
    const health = await this.#probe(this.#hasStarted ? livenessProbe : startupProbe);
    if (health === false) throw new Error(`${this.pod.name} has failed its liveness or startup probe`);
    this.#hasStarted ||= health === true;
    if (this.#hasStarted) this.isReady = await this.#probe(readinessProbe) ?? this.isReady;
  }

  logTail(): string {
    return this.pod.logTail();
  }

  get #options(): { environment: Record<string, string>; user: number } {
    return { environment: this.#environment, user: this.object.spec.securityContext.runAsUser };
  }

  /** Undefined: the probe is not due, or has not yet failed often enough. */
  async #probe(probe: Probe): Promise<boolean | undefined> {
    const delayMs = this.#node.delaysReadiness ? 1000 * (probe.initialDelaySeconds ?? 0) : 0;
    const state = this.#probes.get(probe) ?? { dueMs: this.createdMs + delayMs, failureCount: 0 };
    if (performance.now() < state.dueMs) return undefined;
    const port = this.object.spec.containers[0].ports.find(({ name }) => name === probe.httpGet.port)!.containerPort;
    const signal = AbortSignal.timeout(probe.timeoutSeconds * 1000);
    const url = `http://${this.pod.address}:${port}${probe.httpGet.path}`;
    const isOk = await fetch(url, { signal, keepalive: false }).then(({ ok }) => ok, () => false);
    const failureCount = isOk ? 0 : state.failureCount + 1;
    this.#probes.set(probe, { dueMs: performance.now() + probe.periodSeconds * 1000, failureCount });
    return isOk || (failureCount >= probe.failureThreshold ? false : undefined);
  }

  async #syncFiles(): Promise<void> {
    const { context, release } = this.#node;
    const { volumes = [], securityContext: { fsGroup } } = this.object.spec;
    for (const { name, secret, projected } of volumes) {
      const directory = join(context.directory, `${name}-${this.pod.name}`);
      for (
        const source of projected?.sources ?? (secret ? [{ secret: { name: secret.secretName } }] : []) as Source[]
      ) {
        const path = source.secret ? `secrets/${source.secret.name}` : `configmaps/${source.configMap!.name}`;
        // After an uninstall, the files stay as they are.
        const found = await release.get<{ data: Record<string, string> }>(`${CORE}/${path}`);
        for (const [key, text] of Object.entries(found?.data ?? {})) {
          placeFile(directory, key, source.secret ? atob(text) : text, (projected ?? secret!).defaultMode, fsGroup);
        }
      }
    }
    this.#syncDueMs = performance.now() + SYNC_MS_MAX / (1 + Number(this.pod.name.at(-1)) % 3);
  }
}

function entryPointOf({ context, images }: Node, { spec }: PodObject): readonly string[] {
  return images.get(spec.containers[0].image.split(":")[0]) ?? entryPoint(context);
}

/** A token of the pod's ServiceAccount, from the API server. */
async function serviceAccountMount({ context, release }: Node, { metadata, spec }: PodObject): Promise<Mount> {
  const path = `${CORE}/serviceaccounts/${spec.serviceAccountName}/token`;
  const { status: { token } } = await release.send<{ status: { token: string } }>("POST", path, { spec: {} });
  const source = makeVolume(join(context.directory, `account-${metadata.name}`), spec.securityContext.fsGroup);
  const files = { token, namespace: NAMESPACE, "ca.crt": readFileSync(join(context.directory, "ca.crt"), "utf8") };
  for (const [name, text] of Object.entries(files)) placeFile(source, name, text, 0o440, spec.securityContext.fsGroup);
  return { source, target: SERVICE_ACCOUNT, isReadOnly: true };
}
