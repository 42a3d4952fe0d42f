import { EtcdError } from "../../client/mod.ts";
import { Cluster, type Member } from "../../client/messages/mod.ts";
import type { ClusterMember } from "../../cluster/membership/mod.ts";
import type { Logger } from "../../io/log.ts";
import { systemCas, watchClientFiles } from "../../transport/tls/mod.ts";
import {
  type ClientSettings,
  explain,
  openCaller,
  requireMembers,
  secretTls,
  speaksTls,
  tlsOf,
} from "../../connection/mod.ts";
import { readInput } from "../../terminal/command_line/mod.ts";
import type { JoinSettings } from "../../config/mod.ts";

/** The timeouts for connecting to the cluster at `--join`, and for each call to it. */
const JOIN_CONNECT_MS = 10_000;
const JOIN_CALL_MS_MAX = 10_000;

/**
 * A running cluster, as its clients see it. Calls reject with an EtcdError. `members` rejects with a CommandError if
 * the endpoint is a proxy.
 */
export interface RunningCluster {
  /** The client URLs at which the cluster is called. */
  readonly endpoints: readonly string[];
  members(): Promise<{ readonly clusterId: bigint; readonly members: readonly ClusterMember[] }>;
  addLearner(peerUrls: readonly string[]): Promise<void>;
  promote(id: bigint): Promise<void>;
  /** Returns one line that says what has gone wrong and what to do. */
  explain(error: EtcdError): Promise<string>;
  close(): void;
}

/** Opens a client for `endpoints`. Throws a CommandError if a TLS file cannot be used, or an endpoint is invalid. */
export type Reach = (endpoints: readonly string[]) => RunningCluster;

/**
 * Returns a function that creates a client for given endpoints of the cluster to join. Rejects with a CommandError if
 * `--secret-file` cannot be used.
 */
export async function prepareReach(settings: JoinSettings, log: Logger): Promise<Reach> {
  const { secretFile, caFile } = settings;
  const derived = secretFile === "" ? undefined : await secretTls(
    secretFile,
    await tlsOf({ caFile, certificateFile: "", keyFile: "", hasOtherCas: true }, settings.endpoints, log),
    log,
  );
  return (endpoints) => {
    const hasTls = settings.hasTls || endpoints.some((endpoint) => speaksTls(endpoint));
    const tls = derived ??
      (hasTls ? readInput(() => watchClientFiles(settings, log, systemCas().join("\n"))) : undefined);
    return reachCluster(clientSettings({ ...settings, endpoints }, tls));
  };
}

function reachCluster(client: ClientSettings): RunningCluster {
  const caller = openCaller(client);
  const deadline = () => ({ signal: AbortSignal.timeout(JOIN_CALL_MS_MAX) });
  return {
    endpoints: client.endpoints,
    async members() {
      const { header, members } = requireMembers(
        await caller.call(Cluster.memberList, { linearizable: true }, deadline()),
      );
      return { clusterId: header.cluster_id, members: members.map(memberOf) };
    },
    async addLearner(peerURLs) {
      await caller.call(Cluster.memberAdd, { peerURLs, isLearner: true }, deadline());
    },
    async promote(ID) {
      await caller.call(Cluster.memberPromote, { ID }, deadline());
    },
    async explain(error) {
      // The advice names the flags of client commands, so translate them to the `--join` flags.
      return (await explain(error, client)).replaceAll("\n", "; ")
        .replace(/--(?=(?:cert|key|cacert|user|password)\b)/g, "--join-").replaceAll("--endpoints", "--join");
    },
    close: () => caller.close(),
  };
}

function clientSettings(
  { endpoints, user, password, token }: JoinSettings,
  tls: ClientSettings["tls"],
): ClientSettings {
  return {
    endpoints,
    dialTimeoutMs: JOIN_CONNECT_MS,
    commandTimeoutMs: JOIN_CALL_MS_MAX,
    isCommandTimeoutSet: false,
    keepaliveMs: 10_000,
    keepaliveTimeoutMs: 6000,
    requestSizeMax: 0,
    responseSizeMax: 0,
    tls,
    skipsVerification: false,
    login: token !== ""
      ? { kind: "token", token }
      : user !== ""
      ? { kind: "password", name: user, password }
      : undefined,
  };
}

function memberOf({ ID, name, peerURLs, clientURLs, isLearner }: Member): ClusterMember {
  return { id: ID, name, peerUrls: peerURLs, clientUrls: clientURLs, isLearner };
}

/**
 * Returns the leader's client URLs that may be used, or undefined if none may. If all `--join` endpoints use TLS,
 * cleartext URLs are left out, so that the operator's password or token is never sent without TLS.
 */
export function leaderEndpoints(clientUrls: readonly string[], settings: JoinSettings): readonly string[] | undefined {
  const isSecured = (endpoint: string) => speaksTls(endpoint, settings.hasTls);
  const usable = settings.endpoints.every(isSecured) ? clientUrls.filter(isSecured) : clientUrls;
  return usable.length > 0 ? usable : undefined;
}
