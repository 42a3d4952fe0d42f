/** What the cases of the chart and of the Compose file share: a network of pods, and the image's entry point and user. */
import { chmodSync, chownSync, mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PodNetwork } from "../../robustness/pods/pod_network.ts";
import { podContextOf } from "../cluster/host.ts";
import type { Context } from "../context.ts";

export const IMAGE_USER = 65534;

export function entryPoint(context: Context): string[] {
  return context.settings.subject.split(" ");
}

export function startNetwork(context: Context): Promise<PodNetwork> {
  return PodNetwork.start(podContextOf(context));
}

/** A volume's root as the kubelet leaves it: owned by root, and writable by the pod's `fsGroup`. */
export function makeVolume(path: string, group: number): string {
  mkdirSync(path, { recursive: true });
  chownSync(path, 0, group);
  chmodSync(path, 0o2770);
  return path;
}

/** Replaces a file of a volume atomically. */
export function placeFile(directory: string, name: string, text: string, mode: number, group: number): void {
  const next = join(directory, `.${name}`);
  writeFileSync(next, text, { mode });
  chownSync(next, 0, group);
  renameSync(next, join(directory, name));
}
