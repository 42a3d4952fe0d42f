/**
 * `keelson pod`: what the Helm chart runs beside the members. Its image has no shell and no kubectl.
 *
 * Read in this order: pre_stop, publish_ca.
 */

import type { Command } from "../../terminal/command_line/mod.ts";

export const POD: Command = {
  name: "pod",
  group: "Cluster",
  summary: "Commands for Kubernetes pods",
  examples: ["pod pre-stop"],
  subcommands: [{
    name: "pre-stop",
    completes: [],
    summary: "Waits until the quorum does not need a member",
    examples: ["pod pre-stop"],
    description: "Waits until the other voters are a quorum without the member at --endpoints. It also ends\n" +
      "if the member is the only voter, if the cluster has had no quorum for 15 s, or if this command\n" +
      "waits for another voter too, since the whole cluster is then being stopped.",
    argumentCount: 0,
    run: async (invocation) => (await import("./pre_stop.ts")).waitUntilSpare(invocation),
  }, {
    name: "publish-ca",
    argumentsUsage: "<configmap>",
    completes: [],
    summary: "Writes the CA bundle of the cluster secret to a ConfigMap",
    examples: ["pod publish-ca db-keelson-ca --secret-file secret"],
    description: "Sets the key ca.crt of an existing ConfigMap in the pod's namespace.\n" +
      "The pod's ServiceAccount needs the permission to patch it.",
    argumentCount: 1,
    run: async (invocation) => (await import("./publish_ca.ts")).publishCa(invocation),
  }],
};
