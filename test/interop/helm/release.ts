/** A release of the chart, made by the real Helm on a real API server that enforces RBAC and the restricted Pod Security Standard. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseAllDocuments } from "yaml";
import { Authority } from "../../harness/certificates.ts";
import { execute, type Execution } from "../../processes/execute.ts";
import { fromConda, PROJECT_DIRECTORY } from "../../runner/mod.ts";
import type { Context } from "../context.ts";
import { ApiServer } from "../kubernetes/api_server.ts";
import { API_SERVER } from "../kubernetes/install.ts";

export const HELM = fromConda("kubernetes-helm=4.2.0", "helm");
export const CHART: string = join(PROJECT_DIRECTORY, "deploy/helm/keelson");
export const NAMESPACE = "apps";
/** The name of the release's StatefulSet, client Service, ConfigMap and Secret. */
export const NAME = "db-keelson";
export const CORE = `/api/v1/namespaces/${NAMESPACE}`;
export const STATEFUL_SET = `/apis/apps/v1/namespaces/${NAMESPACE}/statefulsets/${NAME}`;

export class Release {
  readonly api: ApiServer;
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
      // It would wait for the controller that creates the default ServiceAccount.
      "--disable-admission-plugins=ServiceAccount",
      "--authorization-mode=RBAC",
    ], program);
    const kubeconfig = {
      "current-context": "test",
      contexts: [{ name: "test", context: { cluster: "test", user: "admin", namespace: NAMESPACE } }],
      clusters: [{ name: "test", cluster: { server: api.url, "certificate-authority": files.authority } }],
      users: [{ name: "admin", user: { "client-certificate": files.certificate, "client-key": files.key } }],
    };
    file("kubeconfig", JSON.stringify(kubeconfig));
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
    const home = join(this.#directory, "helm");
    const environment = {
      KUBECONFIG: join(this.#directory, "kubeconfig"),
      HELM_CACHE_HOME: home,
      HELM_CONFIG_HOME: home,
    };
    return execute(HELM.path, args, { environment });
  }

  /** Installs or upgrades with exactly these values. */
  async apply(values: object): Promise<void> {
    const { code, stderr } = await this.#upgrade(values);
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

  #upgrade(values: object): Promise<Execution> {
    return this.helm("upgrade", "--install", "db", CHART, "--reset-values", "--values", this.#fileOf(values));
  }

  #fileOf(values: object): string {
    const path = join(this.#directory, "values.json");
    writeFileSync(path, JSON.stringify(values));
    return path;
  }
}
