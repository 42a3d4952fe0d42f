/**
 * `keelson pod`: what the Helm chart runs beside the members. Its image has no shell and no kubectl.
 *
 * Read in this order: quorum, publish_ca.
 */

import type { Command } from "../../terminal/command_line/mod.ts";

export const POD: Command = {
  name: "pod",
  group: "Cluster",
  summary: "Commands for Kubernetes pods",
  examples: ["pod pre-upgrade --endpoints db-0:2379,db-1:2379,db-2:2379"],
  subcommands: [{
    name: "pre-stop",
    completes: [],
    summary: "Waits briefly until the quorum does not need a member",
    examples: ["pod pre-stop"],
    description: "Waits until the peers of the member at --endpoints are a quorum without it, for at most\n" +
      "10 s or --command-timeout. It succeeds either way.",
    argumentCount: 0,
    run: async (invocation) => (await import("./quorum.ts")).delayStop(invocation),
  }, {
    name: "pre-upgrade",
    completes: [],
    summary: "Checks that the cluster can spare a member",
    examples: ["pod pre-upgrade --endpoints db-0:2379,db-1:2379,db-2:2379"],
    description: "Succeeds if the ready members are a quorum without any one of them, or if there is only one\n" +
      "member. It waits for that for at most 10 s or --command-timeout. Name each member once in\n" +
      "--endpoints. Hosts that DNS does not know are ignored, and if it knows none, the check succeeds.\n" +
      "If KEELSON_MIN_UPTIME is a duration, a member counts as ready only after that uptime.",
    argumentCount: 0,
    run: async (invocation) => (await import("./quorum.ts")).checkUpgrade(invocation),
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
