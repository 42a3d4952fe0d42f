/** A release of the chart, made by the real Helm on a real API server that enforces RBAC and the restricted Pod Security Standard. */
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { parseAllDocuments } from "yaml";
import { Authority } from "../../harness/certificates.ts";
import { execute, type Execution } from "../../processes/execute.ts";
import { fromConda, PROJECT_DIRECTORY } from "../../runner/mod.ts";
import type { Context } from "../context.ts";
import { KUBECTL } from "../deploy/control_plane.ts";
import { ApiServer } from "../kubernetes/api_server.ts";
import { API_SERVER } from "../kubernetes/install.ts";

export const HELM = fromConda("kubernetes-helm=4.2.0", "helm");
export const TIER_REASON = "needs Helm and the API server of Kubernetes";
export const CHART: string = join(PROJECT_DIRECTORY, "deploy/helm/keelson");
export const NAMESPACE = "apps";
/** The name of the release's StatefulSet, client Service, ConfigMap and Secret. */
export const NAME = "db-keelson";
export const CORE = `/api/v1/namespaces/${NAMESPACE}`;
export const STATEFUL_SET = `/apis/apps/v1/namespaces/${NAMESPACE}/statefulsets/${NAME}`;
export const JOBS = `/apis/batch/v1/namespaces/${NAMESPACE}/jobs`;
/** This exceeds Helm's own timeout. */
const COMMAND_MS_MAX = 480_000;

export class Release {
  readonly api: ApiServer;
  /** Wraps each call of Helm or a shell. A worker replaces it, because hooks and `--wait` need running pods. */
  during: (work: Promise<Execution>) => Promise<Execution> = (work) => work;
  readonly #directory: string;

  /** Nothing is installed yet. The API server stores its objects in a member of its own, and has `addresses` too. */
  static async prepare(context: Context, addresses: readonly string[] = [], program = API_SERVER): Promise<Release> {
    const file = (name: string, text: string): string => {
      writeFileSync(join(context.directory, name), text, { mode: 0o600 });
      return join(context.directory, name);
    };
    const ca = await Authority.create("ca");
    const { certificate, key } = await ca.issue("admin", {
      names: ["127.0.0.1", ...addresses],
      organization: "system:masters",
    });
    const files = {
      authority: file("ca.crt", ca.certificate),
      certificate: file("admin.crt", certificate),
      key: file("admin.key", key),
    };
    const storage = await context.start("subject");
    const api = await ApiServer.start(context, storage.url, files, [
      "--advertise-address=192.0.2.1",
      // They would wait for the controllers that create the default ServiceAccount and release deleted claims.
      "--disable-admission-plugins=ServiceAccount,StorageObjectInUseProtection",
      "--authorization-mode=RBAC",
    ], program);
    file("kubeconfig", JSON.stringify(api.kubeconfig(files, NAMESPACE)));
    const release = new Release(api, context.directory);
    const labels = { "pod-security.kubernetes.io/enforce": "restricted" };
    await release.send("POST", "/api/v1/namespaces", { metadata: { name: NAMESPACE, labels } });
    return release;
  }

  private constructor(api: ApiServer, directory: string) {
    this.api = api;
    this.#directory = directory;
  }

  /** Undefined: there is no such object. */
  async get<T>(path: string): Promise<T | undefined> {
    const { code, body } = await this.api.call("GET", path);
    if (code !== 200 && code !== 404) throw new Error(`GET ${path}: ${code} ${body.message}`);
    return code === 200 ? body as T : undefined;
  }

  /** Throws unless the API server accepts the request. */
  async send<T>(method: string, path: string, body?: object): Promise<T> {
    const response = await this.api.call(method, path, body);
    if (response.code >= 300) throw new Error(`${method} ${path}: ${response.code} ${response.body.message}`);
    return response.body as T;
  }

  helm(...args: string[]): Promise<Execution> {
    return this.during(execute(HELM.path, args, { environment: this.#environment, timeoutMs: COMMAND_MS_MAX }));
  }

  /** Runs commands in the project's directory, with helm and kubectl. Throws at the first that fails. */
  async shell(script: string): Promise<string> {
    const PATH = [dirname(HELM.path), dirname(KUBECTL.path), process.env.PATH].join(":");
    const options = { environment: { ...this.#environment, PATH }, timeoutMs: COMMAND_MS_MAX };
    const { code, stdout, stderr } = await this.during(execute("bash", ["-exc", script], options));
    if (code !== 0) throw new Error(`the commands have failed with ${code}:\n${stdout}${stderr}`);
    return stdout;
  }

  /** Installs or upgrades with exactly these values. */
  async apply(values: object, chart: string = CHART): Promise<void> {
    const { code, stderr } = await this.#upgrade(values, chart);
    if (code !== 0) throw new Error(`helm upgrade with ${JSON.stringify(values)} failed: ${stderr}`);
  }

  async expectRefusal(values: object, reason: RegExp): Promise<void> {
    const { code, stderr } = await this.#upgrade(values);
    if (code !== 0 && reason.test(stderr)) return;
    throw new Error(`helm upgrade with ${JSON.stringify(values)} must fail with ${reason}; got ${code}: ${stderr}`);
  }

  /** The content of the generated Secret. */
  async secret(): Promise<string> {
    return atob((await this.get<{ data: { secret: string } }>(`${CORE}/secrets/${NAME}`))!.data.secret);
  }

  /** The objects that a tool such as Argo CD renders, without reading the cluster. */
  async render<T>(values: object, chart: string = CHART, ...flags: string[]): Promise<T[]> {
    const { code, stdout, stderr } = await this.helm(
      "template",
      "db",
      chart,
      "--values",
      this.#fileOf(values),
      ...flags,
    );
    if (code !== 0) throw new Error(`helm template with ${JSON.stringify(values)} failed: ${stderr}`);
    return parseAllDocuments(stdout).map((document) => document.toJS());
  }

  get #environment(): Record<string, string> {
    const home = join(this.#directory, "helm");
    const KUBECONFIG = join(this.#directory, "kubeconfig");
    return { KUBECONFIG, KUBECACHEDIR: home, HELM_CACHE_HOME: home, HELM_CONFIG_HOME: home };
  }

  #upgrade(values: object, chart = CHART): Promise<Execution> {
    return this.helm("upgrade", "--install", "db", chart, "--reset-values", "--values", this.#fileOf(values));
  }

  #fileOf(values: object): string {
    const path = join(this.#directory, "values.json");
    writeFileSync(path, JSON.stringify(values));
    return path;
  }
}
