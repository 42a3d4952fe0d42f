import type { Permission } from "../../state/auth/mod.ts";

export interface DeclaredPermission extends Permission {
  /** Set if the range was written as a prefix. Only such a range is checked for mistakes. */
  readonly prefix?: string;
}

export interface DeclaredRole {
  readonly name: string;
  /** The role's permissions, at most one for each range. */
  readonly permissions: readonly DeclaredPermission[];
}

export interface DeclaredUser {
  readonly name: string;
  /** If undefined, a new user gets no password, and an existing user keeps one that was not declared. */
  readonly password: string | undefined;
  readonly roles: readonly string[];
}

/** Users and roles that must exist. */
export interface Declarations {
  readonly roles: readonly DeclaredRole[];
  readonly users: readonly DeclaredUser[];
}
