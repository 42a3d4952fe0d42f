/** Every row of the table and every group, in the order in which they are measured. */
import { AUDIT_GROUPS, AUDIT_ROWS } from "./audit_rows.ts";
import { BROWSER_GROUPS, BROWSER_ROWS } from "./browser_rows.ts";
import { BULK_GROUPS, BULK_ROWS } from "./bulk_rows.ts";
import { CLIENT_GROUPS, CLIENT_ROWS } from "./client_rows.ts";
import { CENSUS_GROUPS, CENSUS_ROWS } from "./census_rows.ts";
import { CLUSTER_GROUPS, CLUSTER_ROWS } from "./cluster_rows.ts";
import type { ClusterGroup, Group, Row } from "./definitions.ts";
import { DEGRADED_GROUPS, DEGRADED_ROWS } from "./degraded_rows.ts";
import { FAILOVER_GROUPS, FAILOVER_ROWS } from "./failover_rows.ts";
import { FLEET_GROUPS, FLEET_ROWS } from "./fleet_rows.ts";
import { CORES_GROUPS, CORES_ROWS } from "./cores_rows.ts";
import { TRANSFER_GROUPS, TRANSFER_ROWS } from "./transfer_rows.ts";
import { INSPECTION_GROUPS, INSPECTION_ROWS } from "./inspection_rows.ts";
import { FRONT_GROUPS, FRONT_ROWS } from "./front_rows.ts";
import { HTTP_KEYS_GROUPS, HTTP_KEYS_ROWS } from "./http_keys_rows.ts";
import { KUBERNETES_CLUSTER_GROUPS, KUBERNETES_CLUSTER_ROWS } from "./kubernetes_cluster_rows.ts";
import { KUBERNETES_GROUPS, KUBERNETES_ROWS } from "./kubernetes_rows.ts";
import { MEMBER_GROUPS, MEMBER_ROWS } from "./member_rows.ts";
import { MEMORY_GROUPS, MEMORY_ROWS } from "./memory_rows.ts";
import { NAMESPACE_GROUPS, NAMESPACE_ROWS } from "./namespace_rows.ts";
import { PAGE_GROUPS, PAGE_ROWS } from "./page_rows.ts";
import { PROTOCOL_GROUPS, PROTOCOL_ROWS } from "./protocol_rows.ts";
import { RELEASE_GROUPS, RELEASE_ROWS } from "./release_rows.ts";
import { SMALL_VALUE_GROUPS, SMALL_VALUE_ROWS } from "./small_value_rows.ts";
import { START_GROUPS, START_ROWS } from "./start_rows.ts";
import { TAKEOVER_GROUPS, TAKEOVER_ROWS } from "./takeover_rows.ts";
import { THREAD_GROUPS, THREAD_ROWS } from "./thread_rows.ts";
import { TLS_GROUPS, TLS_ROWS } from "./tls_rows.ts";
import { TOKEN_GROUPS, TOKEN_ROWS } from "./token_rows.ts";

export const ROWS: Row[] = [
  ...MEMBER_ROWS,
  ...RELEASE_ROWS,
  ...START_ROWS,
  ...HTTP_KEYS_ROWS,
  ...PROTOCOL_ROWS,
  ...TOKEN_ROWS,
  ...CLIENT_ROWS,
  ...BROWSER_ROWS,
  ...PAGE_ROWS,
  ...MEMORY_ROWS,
  ...SMALL_VALUE_ROWS,
  ...BULK_ROWS,
  ...TLS_ROWS,
  ...FRONT_ROWS,
  ...TRANSFER_ROWS,
  ...NAMESPACE_ROWS,
  ...INSPECTION_ROWS,
  ...CENSUS_ROWS,
  ...AUDIT_ROWS,
  ...TAKEOVER_ROWS,
  ...CLUSTER_ROWS,
  ...FAILOVER_ROWS,
  ...DEGRADED_ROWS,
  ...FLEET_ROWS,
  ...THREAD_ROWS,
  ...CORES_ROWS,
  ...KUBERNETES_ROWS,
  ...KUBERNETES_CLUSTER_ROWS,
];
export const GROUPS: (Group | ClusterGroup)[] = [
  ...MEMBER_GROUPS,
  ...RELEASE_GROUPS,
  ...START_GROUPS,
  ...HTTP_KEYS_GROUPS,
  ...PROTOCOL_GROUPS,
  ...TOKEN_GROUPS,
  ...CLIENT_GROUPS,
  ...BROWSER_GROUPS,
  ...PAGE_GROUPS,
  ...MEMORY_GROUPS,
  ...SMALL_VALUE_GROUPS,
  ...BULK_GROUPS,
  ...TLS_GROUPS,
  ...FRONT_GROUPS,
  ...TRANSFER_GROUPS,
  ...NAMESPACE_GROUPS,
  ...INSPECTION_GROUPS,
  ...CENSUS_GROUPS,
  ...AUDIT_GROUPS,
  ...TAKEOVER_GROUPS,
  ...CLUSTER_GROUPS,
  ...FAILOVER_GROUPS,
  ...DEGRADED_GROUPS,
  ...FLEET_GROUPS,
  ...THREAD_GROUPS,
  ...CORES_GROUPS,
  ...KUBERNETES_GROUPS,
  ...KUBERNETES_CLUSTER_GROUPS,
];
