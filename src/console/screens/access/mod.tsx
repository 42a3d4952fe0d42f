/**
 * The Access screen: users, roles and permissions, and a dialog that enables authentication without a lockout.
 *
 * Read in this order: permissions, read, grants, access, user_view, role_view, enabling.
 */

export { Access } from "./access.tsx";
