import { runPage } from "../../docs/page.ts";
import type { Case } from "../context.ts";
import { SLOW } from "../kubernetes/api_server.ts";
import { API_SERVER } from "../kubernetes/install.ts";

/** The API server compacts every second instead of every five minutes, so that the case sees it. */
const BEFORE = 'kube-apiserver() { command kube-apiserver --etcd-compaction-interval 1s "$@"; }';

/** The page's user may compact, and its API server outlives the first member of its list. */
const AFTER = `keelson history /registry/configmaps/default/theme --secret-file secret | grep "kind: ConfigMap"
until { keelson get any --rev 2 --secret-file secret 2>&1 || true; } | grep "has been compacted"; do sleep 1; done
kill %1; wait %1 || true
api /api/v1/namespaces/default/configmaps --json '{"metadata": {"name": "later"}}'
api /api/v1/namespaces/default/configmaps/theme | grep dark`;

export const kubernetesPage: Case = {
  name: "kubernetes_page",
  about: "every command of docs/kube-apiserver.md; its API server compacts, and outlives a member",
  needs: [API_SERVER],
  run: (context) =>
    runPage("docs/kube-apiserver.md", {
      // With --cluster-peers, the client port is the one below the peer port.
      clientPort: context.takePort(),
      peerPort: context.takePort(),
      replacements: { "6443": String(context.takePort()) },
      command: context.settings.subject,
      programs: { "kube-apiserver": API_SERVER.path },
      before: BEFORE,
      after: AFTER,
      timeoutMs: SLOW.timeoutMs!,
    }),
};
