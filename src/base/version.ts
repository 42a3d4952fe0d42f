/** Keelson's own version, and the etcd versions that it reports. */

/** The etcd release whose behaviour this program has. Clients, tools and other members are told this version. */
export const ETCD_VERSION = "3.7.5";

/** The version a cluster of such members agrees on: the patch release does not count. */
export const CLUSTER_VERSION = "3.7.0";

/** The version of the database file's schema. */
export const STORAGE_VERSION = "3.7.0";

/** Keelson's own release version. `npm version` copies it here from package.json. */
export const KEELSON_VERSION = "0.12.0";
