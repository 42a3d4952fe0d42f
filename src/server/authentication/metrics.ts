import { gauge, type Metric } from "../../observability/prometheus/mod.ts";

/** Returns no metric for a member without a users file. */
export function usersFileMetrics(isFailing: boolean | undefined): Metric[] {
  if (isFailing === undefined) return [];
  const help = "1 while --auth-users-file, or a part of it, cannot be applied; the server log gives the reason.";
  return [gauge("keelson_auth_users_file_failing", help, isFailing ? 1 : 0)];
}
