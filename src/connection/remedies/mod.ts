/**
 * Why members refuse something, and what to do: the command line prints the remedy below the error, and docs/reference has
 * all of it. The texts are those that clients see; in some of Keelson's own a detail stands where `#` stands here.
 */

export interface Explanation {
  readonly cause: string;
  /** May have several lines. */
  readonly remedy: string;
}

const EXPLANATIONS: Readonly<Record<string, readonly [cause: string, remedy: string]>> = {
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
    "The data has reached --quota-backend-bytes, and an alarm refuses all writes.",
    "The quota is used up: delete keys, run `compaction` (on etcd `defrag`, too), then `alarm disarm`.",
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
  "keelson: this member's disk is nearly full; delete keys and compact, or enlarge its volume": [
    "The member's database has used all of its disk but the reserve.",
    "Enlarge the volume, or delete keys and run `compaction`; puts are then accepted again.",
  ],
  "keelson: keys and history have filled this member's memory; compact the history, delete keys, or raise its memory limit":
    [
      "Keys and revisions cannot leave memory, and have reached their share of the member's memory limit.",
      "Run `compaction`, delete keys, or raise the limit; puts are then accepted again.",
    ],
  "keelson: no quorum of members has space; `keelson status` names their full disks or memory": [
    "This member has space, but too many of the others have a full disk or full memory, or are down.",
    "Run `status`, and follow its advice for those members; puts are then accepted again.",
  ],
  "keelson: this member is falling behind for lack of space; it serves again once it has more disk space or memory": [
    "This member's disk or memory is too full for the leader's writes, so its data is out of date.",
    "Use another member. Enlarge this one's volume or raise its memory limit; `status` says which.",
  ],
  "keelson: this member's data differs from that of the majority; it serves again after it is repaired": [
    "This member is in quarantine: its data is damaged or differs from its peers', most likely through a memory or disk fault.",
    "Use another member, as clients do automatically. `/readyz?verbose` shows the state of the repair.",
  ],
  "etcdserver: no leader": [
    "The quorum is lost, or an election is in progress.",
    "Run `keelson status` to see which members are missing.",
  ],
  "etcdserver: leader changed": [
    "Another member was elected while a read waited.",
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
    "Too many requests are waiting for a commit, a checkpoint or a password check.",
    "Try again in a moment, and send fewer writes at once. If it lasts, check the member's log and disk.",
  ],
  "etcdserver: corrupt cluster": [
    "The members' data differs, and the CORRUPT alarm blocks requests.",
    "Members have different data: see `endpoint hashkv --cluster`, and replace the odd one out.",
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
    "Promote or remove one of them first.",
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
    "See `endpoint health --cluster`, and remove a member that is lost before adding another.",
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
    "Authentication is enabled and the request has no credentials, or a new user's name is empty.",
    "Authentication is enabled: log in with --user=name.",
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
    "The token has expired, or the member that issued it has restarted.",
    "Log in again: clients that have the password do so automatically.",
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
    "Log in at a member that has the private one, or give this one priv-key.",
  ],

  // Limits, and what only Keelson says
  "keelson: the response would need more memory than all clients may use (--max-buffered-bytes); ask for fewer keys": [
    "One request needs more than the memory for client buffers. Nothing was changed.",
    "Read large ranges in pages, with --limit.",
  ],
  "keelson: the request was applied, but its response was dropped: too much response data is waiting for slow clients":
    [
      "The write was applied; there was no buffer space for its response.",
      "Do not send it again.",
    ],
  "keelson: connection limit exceeded (--max-client-connections); close some connections": [
    "The client has too many connections.",
    "Share one client in each process.",
  ],
  "keelson: open call limit exceeded (--max-client-calls); retry when some calls have ended": [
    "The client has too many open calls.",
    "Share watches, and wait for responses before sending more requests.",
  ],
  "keelson: rate limit exceeded (--max-client-requests-per-second); retry later": [
    "The client sends too many requests per second.",
    "Retry after the delay given in the error's details.",
  ],
  "keelson: namespace quota exceeded: #": [
    "The request would take a namespace over its limit of bytes, keys, history, leases or watchers.",
    "Free some (`namespace usage` shows them), or have root raise the limit with `namespace update`.",
  ],
  "keelson: namespace share exceeded: the cluster is running out of space, and #": [
    "The other tenants need the rest of the cluster's quota, so those furthest beyond their share of it are refused.",
    "Delete keys and revoke leases, and have root compact the history or raise --quota-backend-bytes.",
  ],
  "keelson: write refused: #": [
    "Root has made the namespace read-only.",
    "Have root run `namespace update NAME --read-only=false`, with `--child NAME` if it is one of its children.",
  ],
  "keelson: namespace rate limit exceeded: #; retry later": [
    "The clients of a namespace send too many requests per second to this member.",
    "Send fewer requests, or have root raise the limit with `namespace update NAME --requests-per-second N`.",
  ],
  "keelson: this client holds too much memory (--max-buffered-bytes); read responses or end calls, then retry": [
    "Too many bytes are buffered for the client.",
    "Read responses sooner, and request less data at once. Behind an HTTP proxy, raise --max-buffered-bytes.",
  ],
  "keelson: too many lock and election calls of this client are waiting; retry when some have ended": [
    "One client has thousands of pending lock and election calls.",
    "Wait for fewer of them at once.",
  ],
  "keelson: too many requests at once from this client; retry when some of them have ended": [
    "A connection of HTTP/2 has thousands of requests open.",
    "Wait for responses before sending more requests.",
  ],
  "keelson: too many watchers of this client; cancel some of them first": [
    "The watchers of one client would fill the member's memory.",
    "Watch a prefix instead of each key.",
  ],
  "keelson: # snapshots are being sent already; retry when one of them has ended": [
    "Each snapshot keeps a copy of the database open.",
    "Save one at a time.",
  ],
  "keelson: the client has not read from the snapshot for #; request it again": [
    "The client has stopped reading the snapshot.",
    "Look for a full disk on that side.",
  ],
  "keelson: too many searches and space surveys are running; retry in a few seconds": [
    "The console's search and its view of space read every key.",
    "Search below a longer prefix.",
  ],
  "keelson: too many failed logins; try again in # s": [
    "There were many failed logins from this address or for this user.",
    "Wait. The audit log records the attempts.",
  ],
  "keelson: the console is off here (--console)": [
    "The member runs with --console=off.",
    "Open the console of another member.",
  ],
  "keelson: the console is read-only here; --console=on lets it write": [
    "--console is read-only, or authentication is disabled.",
    "Write with the command line, or enable authentication.",
  ],
  "keelson: a watch needs at least one create request": [
    "keelson.v1.Watch was called with an empty list.",
    "Name at least one key.",
  ],
  "keelson: refused, because the audit log cannot be written": [
    "With --audit-strict, requests are rejected while they cannot be recorded.",
    "Check the disk of --audit-log.",
  ],
  "keelson: the connection was lost and the request sent again: the first attempt may have been applied": [
    "The browser resent a write automatically.",
    "Read what it would have changed.",
  ],
  "keelson: this request is in the WAL, but it is invalid": [
    "A member running another program committed an invalid request.",
    "Nothing was changed; please report it.",
  ],
  "keelson: this password is in the WAL in plain text": [
    "A member running another program committed an unhashed password.",
    "Nothing was changed; please report it.",
  ],
  "keelson: this client's buffer limit in the proxy is exceeded; read pending responses, then watch again": [
    "A client of the gRPC proxy reads its events too slowly.",
    "Watch again from the revision after the last event.",
  ],
  "keelson: too many keep-alives of this client wait for a response": [
    "A client of the gRPC proxy renews leases faster than the cluster responds.",
    "Renew a lease every third of its TTL.",
  ],
};

/** By the text of the error, with any detail in place of a `#`. */
export function explanationOf(text: string): Explanation | undefined {
  const known = explainedTexts().find((pattern) => matches(pattern, text));
  return known === undefined ? undefined : { cause: EXPLANATIONS[known][0], remedy: EXPLANATIONS[known][1] };
}

function matches(pattern: string, text: string): boolean {
  const [start, end] = pattern.split("#");
  return end === undefined ? text === pattern : text.startsWith(start) && text.slice(start.length).endsWith(end);
}

export function explainedTexts(): string[] {
  return Object.keys(EXPLANATIONS);
}
