import { deepStrictEqual } from "node:assert/strict";
import { copyFileSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { blocksOf } from "../../docs/page.ts";
import { delay, until } from "../../harness/until.ts";
import { PROJECT_DIRECTORY } from "../../runner/mod.ts";
import type { Case } from "../context.ts";
import { API_SERVER, ControlPlane, KUBEADM, KUBECTL, type Node } from "../deploy/control_plane.ts";
import { CONTAINER_NEEDS, startContainerd, VERSION } from "../deploy/images.ts";
import { IN_SANDBOX, Sandbox } from "../deploy/sandbox.ts";
import { goProgram } from "../tools.ts";

export const kubeadm: Case = {
  name: "kubeadm",
  about: "a kubeadm control plane moves from etcd 3.6 to the image and back by the page's commands, under writes",
  release: "takes minutes, and installs Kubernetes and containerd",
  isTimed: true,
  needs: [...CONTAINER_NEEDS, KUBEADM, KUBECTL, API_SERVER, goProgram("etcd-3.6")],
  async run(context) {
    const sandbox = await Sandbox.start(context);
    const plane = await ControlPlane.start(sandbox, await startContainerd(sandbox));
    const [, second, third] = plane.nodes;
    const [{ image: etcdImage }] = (await third.readPod("etcd")).spec.containers;
    const blocks = blocksOf(readFileSync(join(PROJECT_DIRECTORY, "docs/from-etcd.md"), "utf8"), "bash");
    const block = (text: string) => {
      const code = blocks.find((code) => code.includes(text));
      if (code === undefined) throw new Error(`the page has no command with "${text}"`);
      return code.replaceAll("VERSION", VERSION).replace("ETCD_IMAGE", etcdImage);
    };
    const shell = async (node: Node, code: string) => {
      await node.withKubelet("bash", "-euc", block("switch_image()") + code);
      await node.passProbes();
    };
    const writer = new Writer(plane);
    try {
      // The CIS benchmark requires that the data directory belongs to a dedicated user.
      await second.run("chown", "-R", "998:998", "/var/lib/etcd");
      for (const node of plane.nodes) await shell(node, block("image import"));
      for (const node of plane.nodes) {
        await shell(node, block("switch_image keelson"));
        await expectLivenessAtStart(node);
        await writer.advance();
      }

      const manifest = join(PROJECT_DIRECTORY, "deploy/kubeadm-etcd.yaml");
      copyFileSync(manifest, join(context.directory, "kubeadm-etcd.yaml"));
      // The manifest's header has the command that fills it in.
      const [, filling] = /^# +(sed .*\n)/m.exec(readFileSync(manifest, "utf8"))!;
      const hardened = filling.replace("VERSION", VERSION).replace("control-1", third.name)
        .replace("10.0.0.1", third.address);
      await shell(third, `${hardened}mv etcd.yaml /etc/kubernetes/manifests`);
      await until(
        () => shell(third, "keelson endpoint health --cluster").then(() => true),
        "a healthy cluster",
        IN_SANDBOX,
      );
      await plane.reset(third);
      const left = readdirSync(third.file("/var/lib/etcd"));
      if (left.length > 0) throw new Error(`kubeadm reset left ${left} in the data directory`);
      await third.run("bash", "-euc", block("mkdir -p /etc/kubernetes/patches"));
      await plane.join(third);
      await expectLivenessAtStart(third);
      await writer.advance();

      await shell(third, block("downgrade enable"));
      for (const node of plane.nodes) {
        await shell(node, block("switch_image ETCD_IMAGE"));
        await writer.advance();
      }
    } finally {
      await writer.stop();
    }
    return await writer.judge();
  },
};

/** The startup probe must not ask for readiness, but the readiness probe must. */
async function expectLivenessAtStart(node: Node): Promise<void> {
  const [{ startupProbe, readinessProbe }] = (await node.readPod("etcd")).spec.containers;
  deepStrictEqual([startupProbe.httpGet.path, readinessProbe.httpGet.path], ["/livez", "/readyz"]);
}

/** Creates ConfigMaps through the API server, one after the other. */
class Writer {
  readonly #plane: ControlPlane;
  readonly #acknowledged: string[] = [];
  readonly #ended: Promise<void>;
  #failureCount = 0;
  #isStopped = false;

  constructor(plane: ControlPlane) {
    this.#plane = plane;
    this.#ended = this.#write();
  }

  /** Resolves once further writes have succeeded. */
  async advance(): Promise<void> {
    const goal = this.#acknowledged.length + 3;
    await until(() => this.#acknowledged.length >= goal, "writes to succeed", IN_SANDBOX);
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#ended;
  }

  async judge(): Promise<string> {
    const stored = (await this.#plane.kubectl("get", "configmaps", "-o", "name")).split("\n");
    const lost = this.#acknowledged.filter((name) => !stored.includes(`configmap/${name}`));
    if (lost.length > 0) throw new Error(`acknowledged writes were lost: ${lost}`);
    return `${this.#acknowledged.length} writes acknowledged and kept, ${this.#failureCount} failed`;
  }

  async #write(): Promise<void> {
    for (let number = 0; !this.#isStopped; number++) {
      const name = `write-${number}`;
      await this.#plane.kubectl("create", "configmap", name).then(
        () => this.#acknowledged.push(name),
        () => this.#failureCount++,
      );
      await delay(100);
    }
  }
}
