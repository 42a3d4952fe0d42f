import type { Permission } from "../../state/auth/mod.ts";

export interface DeclaredRole {
  readonly name: string;
  /** The role's permissions, at most one for each range. */
  readonly permissions: readonly Permission[];
}

export interface DeclaredUser {
  readonly name: string;
  /** If undefined, a new user gets no password, and an existing user keeps the current one. */
  readonly password: string | undefined;
  readonly roles: readonly string[];
}

/** Users and roles that must exist. */
export interface Declarations {
  readonly roles: readonly DeclaredRole[];
  readonly users: readonly DeclaredUser[];
}
