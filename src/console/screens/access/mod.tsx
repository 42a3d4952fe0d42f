/**
 * Users, their roles, and what these permit; and how access control is switched on without locking users out.
 *
 * Read in this order: permissions, read, access, user_view, role_view, enabling.
 */

export { Access } from "./access.tsx";
