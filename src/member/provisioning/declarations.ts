import type { Permission } from "../../state/auth/mod.ts";

export interface DeclaredRole {
  readonly name: string;
  /** At most one for each range. */
  readonly permissions: readonly Permission[];
}

export interface DeclaredUser {
  readonly name: string;
  /** Undefined: a new user has none, and an existing user's is kept. */
  readonly password: string | undefined;
  readonly roles: readonly string[];
}

/** Users and roles that must exist. */
export interface Declarations {
  readonly roles: readonly DeclaredRole[];
  readonly users: readonly DeclaredUser[];
}
