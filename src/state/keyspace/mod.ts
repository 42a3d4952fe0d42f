/**
 * One complete etcd state: a multi-version store, the leases attached to its keys, the watchers of it, users and roles,
 * its alarms and its quota. A member has exactly one.
 *
 * It knows nothing of consensus or of requests.
 *
 * Invariants
 * 1. A key is attached to a lease exactly if its newest record names the lease.
 * 2. Only `apply` writes to it, one entry at a time.
 *
 * Read: alarms, quota, keyspace.
 */
export { type Alarm, alarmName, Alarms, AlarmType, encodeAlarm } from "./alarms.ts";
export { Keyspace } from "./keyspace.ts";
export { LEASE_COST, Quota, QUOTA_SIZE_DEFAULT, QUOTA_SIZE_SUGGESTED_MAX } from "./quota.ts";
