/**
 * How a command reaches members: by its flags and ETCDCTL_ variables, with the client of `src/client` over gRPC, and
 * with errors that say what to do.
 *
 * Knows nothing of what commands ask.
 *
 * Invariants
 * 1. The first line of an error is etcdctl's; which layer failed, and the next step, stand below it.
 * 2. The credentials of a context reach only the cluster of that context.
 *
 * Read in this order: client_flags, environment, context_file, context, endpoint, tls_settings, settings, open_caller,
 * session, keelson_endpoints, member_list, member_page, peer_metrics; for failures explain, error_text, remedies/, connection_problem,
 * tls_advice, diagnosis.
 */

export { chosenContext, CREDENTIAL_FLAGS, environmentBeside, ignoredVariables, overridingVariable } from "./context.ts";
export {
  type Context,
  CONTEXT_FILES,
  CONTEXT_SETTINGS,
  contextNamed,
  type Contexts,
  contextsText,
  readContexts,
} from "./context_file.ts";
export { speaksTls } from "./endpoint.ts";
export { variableName } from "./environment.ts";
export { diagnose, readConditions } from "./diagnosis.ts";
export { explain, headline, problemsOf, withFirstLine } from "./explain.ts";
export { askAllMembers, KeelsonEndpoints } from "./keelson_endpoints.ts";
export { openCaller } from "./open_caller.ts";
export { listsMembers, type MemberList, requireMembers } from "./member_list.ts";
export { type Page, readMetric, readPage } from "./member_page.ts";
export { type PeerView, peerViewOf } from "./peer_metrics.ts";
export { secretTls, tlsOf } from "./tls_settings.ts";
export { openSession, Session } from "./session.ts";
export {
  type ClientSettings,
  clusterName,
  type HeldSecret,
  readLogin,
  readSecretFile,
  readSettings,
  warningsOf,
} from "./settings.ts";
export { CLIENT_FLAGS, WRITE_OUT } from "./client_flags.ts";
