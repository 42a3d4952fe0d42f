/**
 * The variables of Bitnami's etcd image that concern authentication. They are not flags, and they also count beside
 * `--config-file`: ignoring one would leave a cluster open that its operator believes to be protected.
 */

import { reading } from "../../base/errors/reading.ts";
import { readFileSync } from "node:fs";
import type { Environment } from "../../config/mod.ts";
import { checkedPassword, passwordIn } from "./text_files.ts";

export function hasRootPassword({ ETCD_ROOT_PASSWORD, ETCD_ROOT_PASSWORD_FILE }: Environment): boolean {
  return Boolean(ETCD_ROOT_PASSWORD_FILE || ETCD_ROOT_PASSWORD);
}

/**
 * Returns root's password. The file takes precedence, as in Bitnami's image. Throws an Error that names the variable.
 */
export function readRootPassword(environment: Environment): string | undefined {
  const { ETCD_ROOT_PASSWORD: password, ETCD_ROOT_PASSWORD_FILE: path } = environment;
  if (path) return reading(`ETCD_ROOT_PASSWORD_FILE=${path}`, () => passwordIn(readFileSync(path)));
  return password ? reading("ETCD_ROOT_PASSWORD", () => checkedPassword(password)) : undefined;
}

/**
 * Returns the name of a root password variable that is empty, unless the other has a value. Bitnami's image sets them
 * empty, so they do not count beside ALLOW_NONE_AUTHENTICATION=yes.
 */
export function emptyRootVariable(environment: Environment): string | undefined {
  if (allowsOpenAccess(environment) || hasRootPassword(environment)) return undefined;
  return ["ETCD_ROOT_PASSWORD", "ETCD_ROOT_PASSWORD_FILE"].find((name) => environment[name] === "");
}

/** Whether ALLOW_NONE_AUTHENTICATION says that the cluster is meant to be open. */
export function allowsOpenAccess(environment: Environment): boolean {
  return Boolean(environment.ALLOW_NONE_AUTHENTICATION) && !requiresAuthentication(environment);
}

/** Whether ALLOW_NONE_AUTHENTICATION is set to anything but yes, true or 1. Unset, it requires nothing, as in etcd. */
export function requiresAuthentication({ ALLOW_NONE_AUTHENTICATION: text }: Environment): boolean {
  return Boolean(text) && !/^(?:yes|true|1)$/i.test(text!.trim());
}
