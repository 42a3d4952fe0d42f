import { attempt } from "../../base/errors/attempt.ts";
import type { Config, Environment } from "../../config/mod.ts";
import { isSecureScheme } from "../../io/net.ts";
import type { Protection } from "../../member/mod.ts";
import { readRootPassword, requiresAuthentication } from "./root_credential.ts";

export type ProtectionConfig =
  & Pick<Config, "secretFile" | "isAdoptingSecret" | "authUsersFile" | "authGuestRole" | "authOidcIssuer">
  & Partial<Pick<Config, "clientSecurity" | "listenClientUrls" | "authCertUsername">>;

/**
 * Returns the settings that say who may do what, or undefined if there are none. They are enforced even while
 * authentication is disabled.
 *
 * A running cluster adopts a secret while its clients have no credentials yet, so it stays open until then. That
 * exemption is only for the secret: every other setting is enforced at once.
 */
export function protectionOf(config: ProtectionConfig, environment: Environment): Protection | undefined {
  const hasSecret = config.secretFile !== "";
  const settings = Object.entries({
    "--secret-file": hasSecret,
    "--auth-oidc-issuer": config.authOidcIssuer,
    "--auth-users-file": config.authUsersFile,
    "--auth-guest-role": config.authGuestRole,
    "ETCD_ROOT_PASSWORD": environment.ETCD_ROOT_PASSWORD,
    "ETCD_ROOT_PASSWORD_FILE": environment.ETCD_ROOT_PASSWORD_FILE,
    "ALLOW_NONE_AUTHENTICATION": requiresAuthentication(environment),
  }).flatMap(([name, value]) => value ? name : []);
  if (settings.length === 0) return undefined;
  const adoption = hasSecret && settings.length === 1 ? { servesEarlierClients: config.isAdoptingSecret } : undefined;
  // An unreadable password file must not stop an existing cluster, which seldom needs it.
  const rootPassword = attempt(() => readRootPassword(environment));
  return { settings, adoption, rootPassword, admitsRootCertificate: admitsRootCertificate(config) };
}

function admitsRootCertificate(config: ProtectionConfig): boolean {
  const { secretFile, clientSecurity, listenClientUrls = [], authCertUsername } = config;
  if (secretFile === "" && !clientSecurity?.requiresCertificate) return false;
  const allowed = authCertUsername === "cn" ? clientSecurity?.commonNames ?? [] : [];
  const isAllowed = allowed.length === 0 || allowed.includes("root");
  return isAllowed && listenClientUrls.some(({ scheme }) => isSecureScheme(scheme));
}
