/**
 * The causes and remedies of etcd's errors. The CLI prints the remedy below the error, and docs/reference lists both.
 * Keelson's own errors are explained in `base/errors/reasons`.
 */

import { isOwnReason, REASONS } from "../../base/errors/reasons.ts";

export interface Explanation {
  readonly cause: string;
  /** What the user can do about the error. It may have several lines. */
  readonly remedy?: string;
}

export const ETCD_EXPLANATIONS: Readonly<Record<string, readonly [cause: string, remedy: string]>> = {
  // Keys
  "etcdserver: key is not provided": [
    "The key is empty.",
    'A key has at least one byte: look for an empty variable. `get "" --prefix` reads all keys.',
  ],
  "etcdserver: key not found": [
    "A put that keeps the value, or the lease, of its key found no such key.",
    "Put the key with a value first, or leave --ignore-value and --ignore-lease out.",
  ],
  "etcdserver: value is provided": [
    "A put has a value, and asks to keep the present one.",
    "Omit one of the two.",
  ],
  "etcdserver: lease is provided": [
    "A put names a lease, and asks to keep the present one.",
    "Omit one of the two.",
  ],
  "etcdserver: too many operations in txn request": [
    "A transaction has more operations, or comparisons, than the member accepts.",
    "The limit is the member's --max-txn-ops (128 by default).",
  ],
  "etcdserver: duplicate key given in txn request": [
    "A transaction would put a key twice, or put and delete it. All of it happens in one revision.",
    "Keep the last change of each key.",
  ],
  "etcdserver: invalid sort option": ["The sort order or sort target is unknown.", "See `get --help`."],
  "etcdserver: request is too large": [
    "The request has more bytes than the member accepts.",
    "The limit is the member's --max-request-bytes (1.5 MiB by default).",
  ],
  "etcdserver: mvcc: required revision has been compacted": [
    "The revision was discarded by a compaction.",
    "That revision has been compacted: use a later --rev, or omit it to read the current value.",
  ],
  "etcdserver: mvcc: required revision is a future revision": [
    "The revision does not exist yet, at least on this member.",
    "There is no such revision yet: `get KEY -w json` shows the newest.",
  ],
  "etcdserver: mvcc: database space exceeded": [
    "The data has reached --quota-backend-bytes, and an alarm refuses all writes except deletes.",
    "The quota is used up. `space` shows what fills it, and `status` prints the commands with which root frees it.",
  ],
  "RangeStream does not support custom sort orders": [
    "RangeStream sends keys in their own order.",
    "Use Range, or sort them yourself.",
  ],
  "RangeStream does not support revision filters": [
    "RangeStream sends every key of the range.",
    "Use Range, or filter them yourself.",
  ],

  // Leases
  "etcdserver: requested lease not found": [
    "The lease has expired, was revoked, or never existed.",
    "It has expired or was revoked: `lease list` shows the existing leases.",
  ],
  "etcdserver: lease already exists": [
    "A lease with this ID exists.",
    "Leave the ID out: the member then chooses one.",
  ],
  "etcdserver: too large lease TTL": [
    "The maximum TTL is 9,000,000,000 seconds.",
    "Keys without a lease never expire.",
  ],

  // The cluster
  "etcdserver: no leader": [
    "The quorum is lost, or an election is in progress.",
    "Run `keelson status` to see which members are missing.",
  ],
  "etcdserver: leader changed": [
    "Another member was elected while a read waited at a member that runs etcd.",
    "Retry the read, as clients do automatically.",
  ],
  "etcdserver: not leader": [
    "Only the leader can do this, and another member leads.",
    "Send the request to the leader: `endpoint status --cluster` names it.",
  ],
  "etcdserver: server stopped": [
    "The member shut down during the request.",
    "List several members in --endpoints, so that the client can fail over.",
  ],
  "etcdserver: request timed out": [
    "The request was not committed in time: a disk or the network is slow. It may still be applied.",
    "`doctor` looks for slow disks and peers.",
  ],
  "etcdserver: request timed out, possibly due to previous leader failure": [
    "The leader failed while the request waited. It may have been applied.",
    "Read what it would have changed, and then send it again if it is missing.",
  ],
  "etcdserver: request timed out, possibly due to connection lost": [
    "The member lost contact with the quorum while the request waited. It may have been applied.",
    "See `endpoint status --cluster` for members that cannot be reached.",
  ],
  "etcdserver: request timed out, waiting for the applied index took too long": [
    "The member has many entries to apply before it can respond.",
    "Use another member, or retry when `endpoint status` shows that it has caught up.",
  ],
  "etcdserver: too many requests": [
    "Too many requests are waiting for a commit, a checkpoint or a password check. Puts fail once no checkpoint has advanced for 5 s.",
    "Try again in a moment, and send fewer writes at once. If it lasts, have the operator check the member's log and disk.",
  ],
  "etcdserver: corrupt cluster": [
    "The members' data differs, and the CORRUPT alarm blocks requests.",
    "Members have different data. The operator must replace the odd one out in `endpoint hashkv --cluster`.",
  ],
  "context deadline exceeded": [
    "The client's timeout expired before the response arrived. A write may have been applied.",
    "Allow more time with --command-timeout, and see `endpoint health --cluster`.",
  ],
  "etcdserver: watch canceled": [
    "The member has ended a watch.",
    "Watch again from the revision after the last event.",
  ],
  "etcdserver: invalid client api version": [
    "The client's version, which it sends with each request, is not text.",
    "Update the client.",
  ],
  "etcdserver: unknown method": ["The member has no such method.", "Use a client for version 3 of etcd."],

  // Members
  "etcdserver: member not found": [
    "The cluster has no member with this ID, or it was removed.",
    "See `member list` for the IDs of all members.",
  ],
  "etcdserver: member ID already exist": [
    "The member is already in the cluster.",
    "See `member list`: nothing is left to do.",
  ],
  "etcdserver: Peer URLs already exists": [
    "Another member has one of these URLs.",
    "See `member list`, and remove the member that was there before.",
  ],
  "etcdserver: given member URLs are invalid": [
    "A peer URL is malformed or has no port.",
    "Write them as http://10.0.0.4:2380, separated by commas.",
  ],
  "etcdserver: can only promote a learner member": [
    "The member is already a voter.",
    "See `member list`: nothing is left to do.",
  ],
  "etcdserver: can only promote a learner member which is in sync with leader": [
    "The learner is still catching up.",
    "Try again when `endpoint status --cluster` shows it close to the leader.",
  ],
  "etcdserver: too many learner members in cluster": [
    "The cluster has as many learners as --max-learners allows.",
    "Promote or remove one of them first. With --cluster-peers, wait until the autopilot has promoted it.",
  ],
  "etcdserver: rpc not supported for learner": [
    "A learner serves only serializable reads and status requests.",
    "Use a voting member, or read with --consistency=s.",
  ],
  "etcdserver: re-configuration failed due to not enough started members": [
    "After this change the started members would not form a quorum.",
    "Start the members that are down first, or remove one of them.",
  ],
  "etcdserver: unhealthy cluster": [
    "After this change the reachable members would not form a quorum.",
    "`status` names the members and links that are down. Remove a member that is lost before adding another.",
  ],
  "etcdserver: bad leader transferee": [
    "Leadership can only be transferred to another voting member.",
    "See `member list` for the IDs of all members.",
  ],
  "etcdserver: request timed out, leader transfer took too long": [
    "The other member did not catch up or respond in time. The leader is unchanged.",
    "Try another member: `endpoint status --cluster` shows how far each of them is.",
  ],

  // Versions
  "etcdserver: wrong downgrade target version format": ["The version cannot be read.", "Write it as 3.6."],
  "etcdserver: invalid downgrade target version": [
    "A cluster can go back by one minor version only.",
    "`endpoint status` shows the present version; name the one before.",
  ],
  "etcdserver: cluster version not found during downgrade": [
    "The members have not agreed on a version yet.",
    "Try again in some seconds, with all members running.",
  ],
  "etcdserver: cluster has a downgrade job in progress": [
    "Another downgrade is in progress.",
    "Finish it, or run `downgrade cancel`.",
  ],

  // Access control
  "etcdserver: authentication is not enabled": [
    "Authentication is disabled, so logins are rejected.",
    "Leave --user out, or run `auth enable`.",
  ],
  "etcdserver: root user does not exist": [
    "Authentication can only be enabled once the user root exists.",
    "Run `user add root`.",
  ],
  "etcdserver: root user does not have root role": [
    "The user root must have the role root.",
    "Run `role add root` and `user grant-role root root`.",
  ],
  "etcdserver: user name already exists": [
    "The user exists.",
    "`user passwd` changes the password, and `user grant-role` adds permissions.",
  ],
  "etcdserver: user name is empty": [
    "The request has no credentials, and authentication is enabled or required. Or a new user's name is empty.",
    "Log in with --user=name. If `auth status` says that authentication is disabled, the operator must run `auth enable` " +
    "at one member, with --secret-file or root's password. Without either, they restart that member with " +
    "ETCD_ROOT_PASSWORD, and add the user root with that password and --user=root.",
  ],
  "etcdserver: user name not found": ["There is no such user.", "See `user list`."],
  "etcdserver: role name already exists": ["The role exists.", "`role grant-permission` adds to it."],
  "etcdserver: role name is empty": ["The role name is empty.", "Look for an empty variable."],
  "etcdserver: role name not found": ["There is no such role.", "See `role list`."],
  "etcdserver: role is not granted to the user": ["The user does not have this role.", "See `user get NAME`."],
  "etcdserver: permission not given": [
    "The request contains no permission.",
    "Write it as `role grant-permission ROLE read KEY`.",
  ],
  "etcdserver: permission is not granted to the role": [
    "The role has no permission for exactly this key or range.",
    "`role get ROLE` shows its ranges: name one as it was granted.",
  ],
  "etcdserver: permission denied": [
    "The user has no role that permits it.",
    "The roles of this user do not allow that: root sees them with `user get NAME --detail`,\n" +
    "and adds to them with `role grant-permission`.",
  ],
  "etcdserver: authentication failed, invalid user ID or password": [
    "The user does not exist or the password is wrong. The error does not reveal which.",
    "The user or the password is wrong: root can set another with `user passwd`.",
  ],
  "auth: authentication failed, password was given for no password user": [
    "The user can only log in with a certificate.",
    "Use --cert and --key instead of a password.",
  ],
  "etcdserver: revision of auth store is old": [
    "Users or roles were changed after the client had logged in.",
    "Run the command again. Client libraries log in again automatically.",
  ],
  "etcdserver: invalid auth token": [
    "The token has expired or was revoked, for example by a new password.",
    "Log in again, or pass a newer --auth-jwt-token. Clients that have the password log in automatically.",
  ],
  "etcdserver: invalid auth management": [
    "The root user and its root role cannot be removed while authentication is enabled.",
    "Run `auth disable` first.",
  ],
  "bcrypt: password length exceeds 72 bytes": [
    "bcrypt hashes at most 72 bytes.",
    "Choose a shorter one.",
  ],
  "auth: token signing attempted with verify-only key": [
    "The member has only the public key of its tokens (--auth-token).",
    "Log in at a member that has the private one, or have the operator add priv-key to this one's --auth-token.",
  ],
};

export function explanationOf({ reason, message }: { reason: string; message: string }): Explanation | undefined {
  if (isOwnReason(reason)) return REASONS[reason];
  return Object.hasOwn(ETCD_EXPLANATIONS, message)
    ? { cause: ETCD_EXPLANATIONS[message][0], remedy: ETCD_EXPLANATIONS[message][1] }
    : undefined;
}
