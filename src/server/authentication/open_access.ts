/** Finds the settings that would leave a cluster without authentication open by mistake. */

import type { Config, Environment } from "../../config/mod.ts";
import { type ProtectionConfig, protectionOf } from "./protection.ts";
import { allowsOpenAccess, emptyRootVariable, hasRootPassword, requiresAuthentication } from "./root_credential.ts";

export type OpenAccessConfig = ProtectionConfig & Partial<Pick<Config, "chosenNetworkUrl">>;

const REMEDY = "set ETCD_ROOT_PASSWORD or ETCD_ROOT_PASSWORD_FILE, use --secret-file, " +
  "or set ALLOW_NONE_AUTHENTICATION=yes if the cluster is meant to be open";

/** Returns why the member must not serve a cluster in which authentication is disabled, whether new or not. */
export function openAddressProblem(config: OpenAccessConfig, environment: Environment): string | undefined {
  const { chosenNetworkUrl: url, clientSecurity } = config;
  if (url === undefined || allowsOpenAccess(environment)) return undefined;
  const needsCertificate = url.startsWith("https:") && Boolean(clientSecurity?.caFile);
  if (needsCertificate || protectionOf(config, environment) !== undefined) return undefined;
  return `a cluster with no authentication at ${url} would give the whole network full access: ${REMEDY}`;
}

/** Returns why the member must not found a cluster, unless its users file gives root a password. */
export function missingCredentialProblem(config: OpenAccessConfig, environment: Environment): string | undefined {
  if (config.secretFile !== "" || hasRootPassword(environment)) return undefined;
  if (requiresAuthentication(environment)) {
    const setting = `ALLOW_NONE_AUTHENTICATION=${environment.ALLOW_NONE_AUTHENTICATION}`;
    return `${setting} forbids a new cluster without authentication: ${REMEDY}`;
  }
  const variable = emptyRootVariable(environment);
  return variable && `${variable} is empty, so a new cluster would have no authentication: ${REMEDY}`;
}
