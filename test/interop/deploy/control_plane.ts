/**
 * Three control plane nodes, as network namespaces on a bridge. kubeadm writes their certificates and manifests. A real kubelet
 * would change the host's kernel settings, so `Node` plays its part: it runs a manifest, and runs it again when it changes.
 */
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { delay, until } from "../../harness/until.ts";
import { fromConda } from "../../runner/mod.ts";
import { programPath } from "../tools.ts";
import { IN_SANDBOX, type Sandbox } from "./sandbox.ts";

const KUBERNETES = "1.34.3";
const STATIC = { withoutDependencies: true };
export const KUBECTL = fromConda(`kubernetes-client=${KUBERNETES}`, "kubectl", STATIC);
export const KUBEADM = fromConda(`kubernetes-node=${KUBERNETES}`, "kubeadm", STATIC);
export const API_SERVER = fromConda(`kubernetes-server=${KUBERNETES}`, "kube-apiserver", STATIC);

/** This network is reserved for documentation. kubeadm refuses loopback addresses. */
const NETWORK = "192.0.2";
const MANIFESTS = "/etc/kubernetes/manifests";
const SHARED_FILES = [
  "ca.crt",
  "ca.key",
  "sa.key",
  "sa.pub",
  "front-proxy-ca.crt",
  "front-proxy-ca.key",
  "etcd/ca.crt",
  "etcd/ca.key",
];
const NO_RUNTIME = "unix:///run/none.sock";

/** What is read of a static pod. */
interface Pod {
  metadata: { name: string; annotations: Record<string, string> };
  spec: {
    nodeName?: string;
    containers: [{
      image: string;
      command: string[];
      volumeMounts: { name: string; mountPath: string }[];
      startupProbe: Probe;
      livenessProbe: Probe;
      readinessProbe: Probe;
    }];
    volumes: { name: string; hostPath: { path: string } }[];
  };
}

interface Probe {
  httpGet: { path: string };
}

export class Node {
  readonly name: string;
  readonly address: string;
  readonly #sandbox: Sandbox;
  readonly #home: string;
  readonly #enter: readonly string[];
  #manifest = "";
  #stopMember: (() => Promise<unknown>) | undefined;

  /** `path` is an assignment to PATH, under which `ctr` and `keelson` are found. */
  constructor(sandbox: Sandbox, number: number, path: string) {
    this.name = `n${number}`;
    this.address = `${NETWORK}.${number}`;
    this.#sandbox = sandbox;
    this.#home = join(sandbox.directory, this.name);
    const tools = [KUBECTL, KUBEADM, API_SERVER].map((program) => dirname(program.path)).join(":");
    // /var/lib is shared, since containerd's files are there; /var/lib/etcd and /etc are the node's own.
    const mounts =
      `hostname ${this.name}; mount --bind "$0/var/lib/etcd" /var/lib/etcd; mount --bind "$0/etc" /etc; exec "$@"`;
    this.#enter = [
      ...["nsenter", `--net=/run/netns/${this.name}`, "unshare", "--mount", "--uts", "sh", "-ec", mounts, this.#home],
      ...["env", "-i", `${path}:${tools}`, `HOME=${this.#home}`, "AWS_EC2_METADATA_DISABLED=true"],
    ];
  }

  async create(): Promise<void> {
    for (const folder of ["/etc/kubernetes/pki/etcd", "/var/lib/etcd"]) {
      mkdirSync(this.file(folder), { recursive: true });
    }
    writeFileSync(this.file("/etc/hosts"), "127.0.0.1 localhost\n");
    writeFileSync(this.file("/etc/passwd"), "root:x:0:0::/:/bin/sh\n");
    const { name, address } = this;
    await this.#sandbox.run(
      "sh",
      "-ec",
      `mkdir -p /var/lib/etcd; ip netns add ${name}
      ip link add ${name} type veth peer name eth0 netns ${name}; ip link set ${name} master switch up
      ip -n ${name} address add ${address}/24 dev eth0; ip -n ${name} link set eth0 up; ip -n ${name} link set lo up`,
    );
  }

  /** Returns the path under which a file of the node is found from outside the node. */
  file(path: string): string {
    return join(this.#home, path);
  }

  run(...command: string[]): Promise<string> {
    return this.#sandbox.run(...this.#enter, ...command);
  }

  /** Reads a pod's manifest with Kubernetes' own parser. */
  async readPod(name: string): Promise<Pod> {
    return JSON.parse(
      await this.run("kubectl", "label", "--local", "-f", `${MANIFESTS}/${name}.yaml`, "a-", "-o", "json"),
    );
  }

  async startApiServer(): Promise<void> {
    const [{ command }] = (await this.readPod("kube-apiserver")).spec.containers;
    this.#sandbox.launch(`${this.name}-apiserver`, ...this.#enter, ...command);
  }

  /** Runs a command, and meanwhile keeps the member in line with its manifest. */
  async withKubelet(...command: string[]): Promise<void> {
    let isOver = false;
    const kubelet = async () => {
      for (; !isOver; await delay(500)) await this.#reconcile();
      await this.#reconcile();
    };
    await Promise.all([this.run(...command).finally(() => isOver = true), kubelet()]);
  }

  async passProbes(): Promise<void> {
    const [{ startupProbe, livenessProbe, readinessProbe }] = (await this.readPod("etcd")).spec.containers;
    for (const { httpGet: { path } } of [startupProbe, livenessProbe, readinessProbe]) {
      await until(
        () => this.run("curl", "-fsS", `http://127.0.0.1:2381${path}`),
        `${path} on ${this.name}`,
        IN_SANDBOX,
      );
    }
  }

  async #reconcile(): Promise<void> {
    const path = this.file(`${MANIFESTS}/etcd.yaml`);
    const manifest = existsSync(path) ? readFileSync(path, "utf8") : "";
    if (manifest === this.#manifest) return;
    this.#manifest = manifest;
    await this.#stopMember?.();
    this.#stopMember = manifest === "" ? undefined : this.#startMember(await this.readPod("etcd"));
  }

  /** Keelson's image runs in containerd. etcd's cannot be pulled here, so its executable stands in. */
  #startMember({ spec: { containers: [{ image, command, volumeMounts }], volumes } }: Pod): () => Promise<unknown> {
    const name = `${this.name}-etcd`;
    if (/\/etcd:3\.6\./.test(image)) {
      return this.#sandbox.launch(name, ...this.#enter, programPath("etcd-3.6"), ...command.slice(1));
    }
    const mounts = volumeMounts.map(({ name, mountPath }) => {
      const source = this.file(volumes.find((volume) => volume.name === name)!.hostPath.path);
      return `--mount=type=bind,src=${source},dst=${mountPath},options=rbind:rw`;
    });
    const options = ["--rm", `--with-ns=network:/run/netns/${this.name}`, ...mounts];
    return this.#sandbox.launch(
      name,
      ...this.#enter,
      "ctr",
      "-n",
      "k8s.io",
      "run",
      ...options,
      `docker.io/library/${image}`,
      name,
      ...command,
    );
  }
}

/** Only the first node runs an API server. */
export class ControlPlane {
  readonly nodes: readonly [Node, Node, Node];

  private constructor(sandbox: Sandbox, path: string) {
    this.nodes = [new Node(sandbox, 1, path), new Node(sandbox, 2, path), new Node(sandbox, 3, path)];
  }

  static async start(sandbox: Sandbox, path: string): Promise<ControlPlane> {
    const plane = new ControlPlane(sandbox, path);
    await sandbox.run("sh", "-ec", "ip link add switch type bridge; ip link set switch up");
    for (const node of plane.nodes) await node.create();
    const [first, ...others] = plane.nodes;
    const config = writeConfig(first, [
      { kind: "InitConfiguration", ...registration(first), localAPIEndpoint: { advertiseAddress: first.address } },
      // Without a version kubeadm would ask the internet for one.
      {
        kind: "ClusterConfiguration",
        kubernetesVersion: `v${KUBERNETES}`,
        controlPlaneEndpoint: `${first.address}:6443`,
      },
    ]);
    const init = (phase: string) =>
      first.withKubelet("kubeadm", "init", "phase", ...phase.split(" "), "--config", config);
    for (const phase of ["certs all", "kubeconfig all", "etcd local", "control-plane all"]) await init(phase);
    await first.passProbes();
    await first.startApiServer();
    await until(() => plane.kubectl("get", "--raw", "/readyz"), "the API server", IN_SANDBOX);
    await plane.#register(first);
    for (const phase of ["upload-config all", "bootstrap-token --skip-token-print"]) await init(phase);
    for (const node of others) await plane.join(node);
    return plane;
  }

  get #kubeconfig(): string {
    return this.nodes[0].file("/etc/kubernetes/super-admin.conf");
  }

  kubectl(...args: string[]): Promise<string> {
    return this.nodes[0].run("kubectl", "--kubeconfig", this.#kubeconfig, "--request-timeout=20s", ...args);
  }

  /** kubeadm adds the member as a learner, and promotes it. */
  async join(node: Node): Promise<void> {
    for (const name of SHARED_FILES) {
      cpSync(this.nodes[0].file(`/etc/kubernetes/pki/${name}`), node.file(`/etc/kubernetes/pki/${name}`));
    }
    const directory = "/etc/kubernetes/patches";
    const config = writeConfig(node, [{
      kind: "JoinConfiguration",
      ...registration(node),
      controlPlane: { localAPIEndpoint: { advertiseAddress: node.address } },
      discovery: { file: { kubeConfigPath: this.#kubeconfig } },
      ...(existsSync(node.file(directory)) && { patches: { directory } }),
    }]);
    const phases = ["certs", "kubeconfig", "control-plane"].map((phase) => ["control-plane-prepare", phase]);
    for (const phase of [...phases, ["etcd-join"]]) {
      await node.withKubelet("kubeadm", "join", "phase", ...phase, "--config", config);
    }
    await node.passProbes();
    await this.#register(node);
  }

  /** The phase of `kubeadm reset` that concerns the member. */
  async reset(node: Node): Promise<void> {
    await node.run("kubeadm", "reset", "phase", "remove-etcd-member", "--kubeconfig", this.#kubeconfig);
    await node.withKubelet("rm", `${MANIFESTS}/etcd.yaml`);
    // A kubelet removes the pod too. A pod cannot be changed, and the next join lists the members in a random order.
    const removal = ["delete", "pod", `etcd-${node.name}`, "--namespace=kube-system", "--force", "--ignore-not-found"];
    await until(
      () => this.kubectl(...removal).then(() => true),
      `the removal of ${node.name}'s mirror pod`,
      IN_SANDBOX,
    );
  }

  /** The objects that a kubelet creates, by which kubeadm finds a node's address and its member. */
  async #register(node: Node): Promise<void> {
    const annotations = { "kubeadm.alpha.kubernetes.io/cri-socket": NO_RUNTIME };
    const items: object[] = [{ apiVersion: "v1", kind: "Node", metadata: { name: node.name, annotations } }];
    for (const name of ["etcd", "kube-apiserver"]) {
      const pod = await node.readPod(name);
      pod.metadata.name += `-${node.name}`;
      pod.metadata.annotations["kubernetes.io/config.mirror"] = "1";
      pod.spec.nodeName = node.name;
      items.push(pod);
    }
    writeFileSync(node.file("objects.json"), JSON.stringify({ apiVersion: "v1", kind: "List", items }));
    await until(
      () => this.kubectl("apply", "-f", node.file("objects.json")),
      `the objects of ${node.name}`,
      IN_SANDBOX,
    );
  }
}

function registration({ name }: Node): object {
  return { nodeRegistration: { name, criSocket: NO_RUNTIME } };
}

function writeConfig(node: Node, documents: readonly object[]): string {
  const texts = documents.map((document) => JSON.stringify({ apiVersion: "kubeadm.k8s.io/v1beta4", ...document }));
  writeFileSync(node.file("kubeadm.yaml"), `---\n${texts.join("\n---\n")}\n`);
  return node.file("kubeadm.yaml");
}
