/**
 * The client's auth token: from a password, or from a program's function.
 *
 * Read in this order: login, token_function, token_outage.
 */

export { isTokenError, Login, type LoginOptions } from "./login.ts";
export { TokenOutage } from "./token_outage.ts";
