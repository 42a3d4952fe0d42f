/** One pod of a pod template, run as a kubelet would: its arguments, variables, volumes, user and probes. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Mount, Pod } from "../../robustness/pods/pod.ts";
import type { PodNetwork } from "../../robustness/pods/pod_network.ts";
import type { Context } from "../context.ts";
import { entryPoint, makeVolume, placeFile } from "./pods.ts";
import { CORE, type Release } from "./release.ts";

interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string };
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
}

export interface PodTemplate {
  readonly metadata: object;
  readonly spec: {
    readonly securityContext: { readonly runAsUser: number; readonly fsGroup: number };
    readonly volumes: readonly Volume[];
    readonly containers: readonly [{
      readonly args: readonly string[];
      readonly env: readonly { name: string; value?: string; valueFrom?: { fieldRef: { fieldPath: string } } }[];
      readonly ports: readonly { name: string; containerPort: number }[];
      readonly volumeMounts: readonly { name: string; mountPath: string; readOnly?: boolean }[];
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
}

/** A kubelet needs up to 90 s to update files, each at its own time. Here it is up to this long. */
const SYNC_MS_MAX = 6000;

export function claimPath({ directory }: Context, podName: string): string {
  return join(directory, `data-${podName}`);
}

export class KubeletPod {
  readonly template: PodTemplate;
  readonly pod: Pod;
  isReady = false;
  readonly #node: Node;
  readonly #environment: Record<string, string>;
  readonly #probes = new Map<Probe, { dueMs: number; failureCount: number }>();
  #hasStarted = false;
  #syncDueMs = 0;

  static async start(node: Node, name: string, domain: string, template: PodTemplate): Promise<KubeletPod> {
    const { volumes, containers: [container], securityContext } = template.spec;
    const mounts = container.volumeMounts.map(({ name: volume, mountPath, readOnly }): Mount => {
      const isClaim = !volumes.some((each) => each.name === volume);
      const path = isClaim ? claimPath(node.context, name) : join(node.context.directory, `${volume}-${name}`);
      return { source: makeVolume(path, securityContext.fsGroup), target: mountPath, isReadOnly: readOnly };
    });
    const started = new KubeletPod(node, template, await node.network.createPod({ name, domain, mounts }));
    await started.#syncFiles();
    const args = container.args.map((arg) =>
      arg.replace(/\$\((\w+)\)/g, (all, key) => started.#environment[key] ?? all)
    );
    void started.pod.start([...entryPoint(node.context), ...args], started.#options);
    return started;
  }

  private constructor(node: Node, template: PodTemplate, pod: Pod) {
    this.#node = node;
    this.template = template;
    this.pod = pod;
    const fields: Record<string, string> = { "metadata.name": pod.name };
    this.#environment = Object.fromEntries(
      template.spec.containers[0].env.map((
        each,
      ) => [each.name, each.value ?? fields[each.valueFrom!.fieldRef.fieldPath]!]),
    );
  }

  /** `kubectl exec POD -- keelson ARGS`. */
  keelson(...args: string[]): ReturnType<Pod["exec"]> {
    return this.pod.exec([...entryPoint(this.#node.context), ...args], this.#options);
  }

  /** Throws where a kubelet would restart the container: no step of the cases may need that. */
  async tick(): Promise<void> {
    const { startupProbe, livenessProbe, readinessProbe } = this.template.spec.containers[0];
    if (!this.pod.isRunning) throw new Error(`the container of ${this.pod.name} has exited`);
    if (performance.now() >= this.#syncDueMs) await this.#syncFiles();
    const health = await this.#probe(this.#hasStarted ? livenessProbe : startupProbe);
    if (health === false) throw new Error(`${this.pod.name} has failed its liveness or startup probe`);
    this.#hasStarted ||= health === true;
    if (this.#hasStarted) this.isReady = await this.#probe(readinessProbe) ?? this.isReady;
  }

  logTail(): string {
    return `--- ${this.pod.name}\n${readFileSync(this.pod.logPath, "utf8").split("\n").slice(-15).join("\n")}`;
  }

  get #options(): { environment: Record<string, string>; user: number } {
    return { environment: this.#environment, user: this.template.spec.securityContext.runAsUser };
  }

  /** Undefined: the probe is not due, or has not yet failed often enough. */
  async #probe(probe: Probe): Promise<boolean | undefined> {
    const state = this.#probes.get(probe) ?? { dueMs: 0, failureCount: 0 };
    if (performance.now() < state.dueMs) return undefined;
    const port = this.template.spec.containers[0].ports.find(({ name }) => name === probe.httpGet.port)!.containerPort;
    const signal = AbortSignal.timeout(probe.timeoutSeconds * 1000);
    const url = `http://${this.pod.address}:${port}${probe.httpGet.path}`;
    const isOk = await fetch(url, { signal, keepalive: false }).then(({ ok }) => ok, () => false);
    const failureCount = isOk ? 0 : state.failureCount + 1;
    this.#probes.set(probe, { dueMs: performance.now() + probe.periodSeconds * 1000, failureCount });
    return isOk || (failureCount >= probe.failureThreshold ? false : undefined);
  }

  async #syncFiles(): Promise<void> {
    const { context, release } = this.#node;
    const { volumes, securityContext: { fsGroup } } = this.template.spec;
    for (const { name, secret, projected } of volumes) {
      const directory = join(context.directory, `${name}-${this.pod.name}`);
      for (const source of projected?.sources ?? [{ secret: { name: secret!.secretName } }]) {
        const path = source.secret ? `secrets/${source.secret.name}` : `configmaps/${source.configMap!.name}`;
        const { data } = (await release.get<{ data: Record<string, string> }>(`${CORE}/${path}`))!;
        for (const [key, text] of Object.entries(data)) {
          placeFile(directory, key, source.secret ? atob(text) : text, (projected ?? secret!).defaultMode, fsGroup);
        }
      }
    }
    this.#syncDueMs = performance.now() + SYNC_MS_MAX / (1 + Number(this.pod.name.at(-1)) % 3);
  }
}
