/**
 * The text and the remedy of every condition. Codes and the names of facts are frozen, since scripts and other releases
 * read them. To add a condition, add its row, and call `condition` in its source: `member/conditions.ts`, or
 * `server/conditions.ts`.
 *
 * `{name}` stands for a fact. One that ends in `Bytes`, `Ms`, `Count` or `Revision` is a number. A part in brackets is
 * left out unless its facts are known, and `(s)` is the plural for the number before it.
 *
 * The file is long because it is one table, in which all codes and texts can be compared.
 */

/**
 * The problems that fail `status`: members hold incompatible data ("conflict"), puts are refused ("refusal"), or the
 * backup or a revocation does not take effect until an operator acts ("lapse").
 */
export type Effect = "conflict" | "refusal" | "lapse";
type Level = Effect | "problem" | "warning" | "fine";
/**
 * The definition of a condition. `text` and `remedy` are templates. `cause` is a short phrase that names the condition
 * in the one-line summary of the cluster's health.
 */
export type Row = readonly [level: Level, text: string, remedy?: string, cause?: string];
type Rows = Readonly<Record<string, Row>>;

const DISK = "[: the database has {availableBytes} and needs {neededBytes}][; its volume has {freeBytes} free]";
const MEMORY = "[: keys and history take {usedBytes} of {limitBytes}]";
const RESTART_REMEDY = "restart the member, or undo the change and send SIGHUP again";
const KEPT_REMEDY = "[wait for the backup or the snapshot transfer that holds {keptBytes}; if it recurs, ]";
const DISK_REMEDY =
  `${KEPT_REMEDY}remove other files from the volume of the data directory, enlarge it, or delete keys and compact`;
const FREE_QUOTA =
  "`space` shows what fills it. Run `compaction {upTo}`, which discards the history. If current values fill it, delete keys first, and take the new revision from `status`";
const DISARM = "run `alarm disarm`, on etcd after `defrag`";
/** This replaces the remedy of ALARM_NOSPACE once no member is near its quota. */
export const QUOTA_FREED_REMEDY: string = `the quota has free space, so ${DISARM}. If it returns, free more`;
const MEMORY_REMEDY = "compact the history, delete keys, or raise the memory limit";
/** This remedy mentions `--archive`, without which `recover` would lose the writes that only the backup has. */
export const RECOVER = "run `keelson recover` on a survivor, with `--archive URL` if there is a backup";
export const SHORTFALL = "{upCount} of {voterCount} members up, {neededCount} needed; missing: {missing}";

/**
 * These conditions also appear as errors in a Status response, after "keelson: ". Each text is frozen up to its first
 * fact.
 */
export const STATUS_ROWS = {
  DAMAGED: [
    "problem",
    "this member's data is damaged",
    "check its disk; its log names the damage, and says whether it repairs itself",
    "damaged data",
  ],
  FORKED: [
    "conflict",
    "this member's log has forked from that of {peer} at {peerUrl}, which is at revision {peerRevision}; this member is at revision {ownRevision}",
    "to keep the side with a quorum, `member remove` the other, and add it again with an empty data directory; to keep the other, stop all members, and run `keelson recover` on it, with `--archive URL` if there is a backup",
    "the logs of members have forked",
  ],
  DISK_FULL: ["refusal", `disk space is low, and puts are refused${DISK}`, DISK_REMEDY, "full disk"],
  DISK_LOW: ["warning", `disk space is low${DISK}`, DISK_REMEDY],
  MEMORY_FULL: ["refusal", `memory is low, and puts are refused${MEMORY}`, MEMORY_REMEDY, "full memory"],
  MEMORY_LOW: ["warning", `memory is low${MEMORY}`, MEMORY_REMEDY],
  NO_QUORUM_SPACE: [
    "refusal",
    "puts are refused, because no quorum of members has space",
    "follow the advice for the members whose disk or memory is full, and start those that are down",
    "puts refused",
  ],
  BACKLOG_FULL: [
    "refusal",
    "puts are refused, because too many writes wait in memory for a checkpoint or a quorum",
    "check the free space and the speed of the members' disks",
    "backlog of writes",
  ],
  FALLING_BEHIND: [
    "refusal",
    `puts are refused, and this member is falling behind for lack of space${DISK}${MEMORY}`,
    `${KEPT_REMEDY}give this member space[: remove other files from its volume, which has {freeBytes} free, or enlarge it][: raise its memory limit, which allows {limitBytes} of keys and history]. Deletes do not reach it before that`,
    "no space",
  ],
  // This is in Status because the CLI reads other conditions on a second connection, which may reach the stalled
  // thread.
  FRONT_THREAD_STALLED: [
    "problem",
    "has ended the connections of {threadCount} front thread(s), which made no progress for {stalledMs}",
    "restart the member if it lasts; --front-threads=0 serves clients without such threads",
  ],
} as const satisfies Rows;

const CERTIFICATE = "has a certificate[ in {file}] that expires in {dayCount} day(s)";
const CERTIFICATE_REMEDY =
  "renew the certificate file; members reload it without a restart. With --auto-tls, delete it and restart";
const SETTING_REMEDY = "correct or remove the setting, which its log names, and restart the member";
const BACKUP_REMEDY = "check that the --backup-to location is reachable and writable; the server log gives the error";
const OIDC_REMEDY =
  "check the provider, the network, --auth-oidc-ca-file and --auth-oidc-jwks; its log gives the error, and it retries";

export const MEMBER_ROWS = {
  OPENING: [
    "warning",
    "starting",
    "wait until it has opened its data, unless another condition says what it waits for",
  ],
  STARTING: ["warning", "waiting for a leader, or catching up", "if it lasts, check its log"],
  NO_LEADER: ["problem", "has no leader", "check its connection to its peers"],
  QUORUM_LOST: ["warning", `quorum lost: ${SHORTFALL}`, "start the missing members, or check their peer URLs and TLS"],
  BELOW_FLOOR: [
    "conflict",
    "{members} elect no leader at revision {ownRevision}, because their disks have lost entries that {witness} has, up to revision {witnessRevision}",
    "start a member that has them, or stop all members, run on the one with the newest data: {recoverCommand}, and start it first",
    "the disks of a quorum have lost committed entries",
  ],
  PUBLIC_KEYS: ["fine", "guests may read {ranges}[, and {moreCount} more range(s) of the role {role}]"],
  GUEST_ROLE_EMPTY: [
    "warning",
    "the guest role {role} does not exist, or may read no key",
    "run `role add {role}` and `role grant-permission {role} read --prefix PREFIX`, or remove --auth-guest-role",
  ],
  ALL_KEYS_PUBLIC: [
    "warning",
    "lets guests read every key, including those that are added later",
    "run `role get {role}`, and replace its permissions with ones for the public prefixes",
  ],
  LOGINS_DISABLED: [
    "problem",
    "has {settings}, but authentication is disabled, so every client without root's certificate is only a guest[; this member accepts no such certificate, and refuses {refused}]",
    "run `user add root`, `user grant-role root root` and `auth enable` {access}; if the cluster is meant to be open, remove those settings",
  ],
  LEARNER: [
    "fine",
    "is a learner",
    "once it has caught up, promote it: `member promote {memberId}`. With --cluster-peers, or --join as a voter, that is automatic",
  ],
  QUARANTINED: [
    "problem",
    "its data is in quarantine[: {detail}]",
    "leave this member running: its log says whether it repairs itself, or what it waits for",
  ],
  DISK_STALLED: [
    "problem",
    "has a WAL write that has been stalled for {stalledMs}",
    "check whether the disk of its WAL is overloaded, failing, or a network volume that hangs",
  ],
  MEMBER_FULL: [
    "problem",
    "has a full disk or full memory, so puts depend on the other members",
    "enlarge its volume or raise its memory limit, or delete keys and compact. Stop no other member meanwhile",
  ],
  DISK_LAGGING: [
    "problem",
    "has a WAL that lags behind the leader's commit index",
    "wait if it is catching up; otherwise check the disk of its WAL, and its link to the leader. Stop no other member meanwhile",
  ],
  INSTALLING_SNAPSHOT: ["warning", "is installing a snapshot from the leader", "wait; its log shows the progress"],
  DISK_TOO_SLOW: [
    "problem",
    "its disk is stalled or too slow to follow the leader",
    "check its disks: it catches up and serves again by itself once they respond",
  ],
  APPLY_BACKLOG: ["warning", "has {entryCount} committed entries to apply, so its reads wait", "check its CPU load"],
  RENEWALS_FAILING: [
    "warning",
    "has had {failedCount} lease renewal(s) fail, and {lateCount} take over a third of their TTL, most recently within a minute",
    "check the CPU load of this member and the leader, and the network between them; longer TTLs need fewer renewals",
  ],
  ALARM_NOSPACE: [
    "refusal",
    "has raised the alarm NOSPACE",
    `${FREE_QUOTA}. Then ${DISARM}`,
    "alarm NOSPACE is raised",
  ],
  ALARM_CORRUPT: [
    "refusal",
    "has raised the alarm CORRUPT",
    "compare `endpoint hashkv --cluster`, keep a copy of the data that differs, replace its member, then `alarm disarm`",
    "alarm CORRUPT is raised",
  ],
  QUOTA_LOW: [
    "warning",
    "uses {percent} % of its quota of {quotaBytes}[, most of it in {prefixes}]",
    `${FREE_QUOTA}. Or raise --quota-backend-bytes`,
  ],
  COMPACTION_DENIED: [
    "warning",
    "has denied a compaction[ to the user {user}], and nothing has compacted since, so the history grows",
    "Compact needs the role keelson:compactor, or root. Give every member --auto-compaction-retention=5m, and stop the client's compactions (kube-apiserver: --etcd-compaction-interval=0)[. Or, if this user of the key compact_rev_key is kube-apiserver's, run `role add keelson:compactor`, `role grant-permission keelson:compactor readwrite compact_rev_key` and `user grant-role {compactorWord} keelson:compactor`, or declare that in the users file]",
  ],
  REVISIONS_EXHAUSTED: [
    "refusal",
    "refuses writes, because the revision is too close to 2^53",
    "restore again with a smaller --bump-revision, or move the keys to a new cluster with `export` and `import`",
    "no revisions left",
  ],
  REWRITE_AWAITED: [
    "warning",
    "delays puts until a rewrite of its database ends, since they would take the disk space that it needs",
    "wait; if it recurs, enlarge the volume",
  ],
  CHECKPOINT_FAILING: [
    "warning",
    "cannot write its database file, so its WAL grows and a restart takes longer",
    "check the disk and the permissions of its data directory; its log gives the error, and it retries",
  ],
  PROMOTION_AWAITED: [
    "warning",
    "has joined with --join, but is not a voter yet",
    "wait until it has caught up; if it lasts, its log gives the reason, and `member promote ID` promotes it",
  ],
  BACKUP_LATE: ["problem", "is {lagMs} behind in archiving writes", BACKUP_REMEDY],
  BACKUP_LACKS_SPACE: [
    "warning",
    "has not enough free space for a base of the backup: the copy of the database and the reserve need {neededBytes}, and {freeBytes} is free",
    DISK_REMEDY,
  ],
  BACKUP_UPKEEP_FAILING: [
    "warning",
    "cannot store a new base of its backup, or delete expired ones, so the backup grows",
    "check the space and the permissions at --backup-to, and the member's disk; its log gives the error. It retries a base after 10 minutes, and a deletion after the next base",
  ],
  BACKUP_NOT_OWNED: [
    "lapse",
    "stores no backup, because its --backup-to belongs to {owner}",
    "compare them with `keelson backup list`. If this cluster is a copy, give it its own --backup-to. If it replaces the owner, run `keelson backup adopt --data-dir DIR` on this member's machine",
  ],
  BACKUP_VANISHED: [
    "lapse",
    "has found its backup deleted, and begins it again, so earlier states cannot be restored",
    "find out what deleted it, such as a lifecycle rule or a missing mount. Then restart this member, or run `keelson backup adopt --data-dir DIR` on its machine",
  ],
  BACKUP_KEY_UNUSABLE: [
    "warning",
    "cannot use its --backup-key-file[: {error}]",
    "give it a file with the backup's current key, one key on each line, as the other members have. A running archiver keeps the keys that it had, but stores nothing after a restart",
  ],
  BACKUP_KEY_AWAITED: [
    "warning",
    "waits to rotate the backup's key to key {fingerprint}, which these members lack: {members}",
    "if one of them runs 0.11.0, upgrade it first, because that release cannot start with two keys. Then add the key as the last line of their --backup-key-file. Each member needs a running archiver. The old key stays in use until then",
  ],
  BACKUP_ROTATION_FAILING: [
    "warning",
    "cannot rotate the backup's key[: {error}]",
    "check that the object store is reachable, and allows objects to be overwritten. The archiver retries every minute; keep both keys in the file. If the store never allows it, back up to a new URL with the new key",
  ],
  BACKUP_RETENTION_SHORT: [
    "warning",
    "has a --backup-retention of only {retentionMs}[, down from {earlierMs}], and deletes older backups once it has run with that for {graceMs}",
    "correct the flag or its variable; the unit m means minutes, and a month is 744h. If it is meant, wait, or set it in steps: 1h or more applies at once if it exceeds a twentieth of the last retention",
  ],
  CERTIFICATE_VALID: ["fine", CERTIFICATE],
  CERTIFICATE_EXPIRING: ["warning", CERTIFICATE, CERTIFICATE_REMEDY],
  CERTIFICATE_EXPIRED: ["problem", "has an expired certificate[ in {file}]", CERTIFICATE_REMEDY],
  CLIENT_CERTIFICATE_EXPIRING: [
    "warning",
    "has a client whose certificate expires soon[ (in {dayCount} day(s))][: {users}][, and {moreCount} more]",
    "issue a new certificate, and restart the client with it; `keelson status` shows root the names",
  ],
  CLIENT_CERTIFICATE_REFUSED: [
    "warning",
    "has refused a client's certificate in the last 10 minutes[: {clients}][, and {moreCount} more]",
    "`keelson clients` shows the reason. If the client should have access, issue a new certificate, and restart the client with it",
  ],
  CLIENT_DISTRUSTS_MEMBER: [
    "warning",
    "had its certificate refused by a client in the last 10 minutes[: {clients}][, and {moreCount} more]",
    "give the client the current CA bundle, such as that of `keelson cert ca`, and restart it; check that the certificate has the name that it calls",
  ],
  CA_EXPIRED: ["warning", "has an expired CA beside valid ones in {file}", "renew it, or remove it if it was replaced"],
  PUBLIC_CERTIFICATE_OVERLAPS: [
    "warning",
    "serves its public certificate at its own name(s) {hosts}, so HTTP clients that trust only the secret's CA fail there",
    "list exactly the names that browsers call in --public-cert-names",
  ],
  PUBLIC_NAMES_UNCOVERED: [
    "warning",
    "has a public certificate that does not cover {hosts}, so browsers fail there",
    "correct --public-cert-names, or reissue the certificate of --cert-file",
  ],
  SECRET_FILE_FAILING: [
    "warning",
    "cannot load its changed --secret-file, so it keeps its previous secrets, and could not start again",
    "restore the file, for example from another member; its log names the fault",
  ],
  SECRET_ROTATING: ["fine", "has several secrets, with the CAs {cas}; the first one signs"],
  SECRET_FILE_UNRELATED: [
    "warning",
    "ignores its changed --secret-file, which has none of the secrets in use",
    "put the previous secret back before the next restart, for example from another member. To switch to the new one, restart all members, and issue new certificates to all clients",
  ],
  KEY_FILE_FAILING: [
    "warning",
    "cannot load a changed key or certificate file[ ({files})], so it keeps the previous contents, and could not start again",
    "correct or restore the file, which it then reloads; its log names the fault",
  ],
  PROTECTION_PENDING: [
    "lapse",
    "has reloaded a changed protection that is not in effect[: {settings}]",
    RESTART_REMEDY,
  ],
  REVOCATIONS_UNENFORCED: [
    "lapse",
    "are not enforced by {members}: etcd and older releases of Keelson accept a revoked certificate unless their CRL lists it",
    "upgrade or remove those members. Until then, give them a CRL with these certificates, or keep clients away from them. A CRL does not end this finding, because it cannot be checked from here",
  ],
  SETTING_PENDING: ["warning", "has reloaded a changed setting that is not in effect[: {settings}]", RESTART_REMEDY],
  RELOAD_FAILING: [
    "warning",
    "could not reload its configuration, so it keeps its settings, and could not start again",
    "correct the configuration file, and send SIGHUP again; its log names the fault",
  ],
  OIDC_KEYS_MISSING: ["problem", "cannot load the OIDC signing keys, so it refuses every OIDC token", OIDC_REMEDY],
  OIDC_KEYS_EMPTY: [
    "problem",
    "refuses every OIDC token, because the provider's key set has no usable signing key",
    "publish a signing key, or correct --auth-oidc-jwks; the member reads the set again every 5s",
  ],
  OIDC_KEYS_STALE: [
    "warning",
    "cannot reload the OIDC signing keys, so withdrawn keys remain valid, and it refuses tokens of newer keys",
    OIDC_REMEDY,
  ],
  SECRET_UNENFORCED: [
    "warning",
    "gives every client that can connect full access, since the cluster is still adopting its secret",
    "give each client a credential, add the user root with the role root, and run `auth enable`",
  ],
  AUDIT_FAILING: [
    "problem",
    "cannot write its audit log, so it loses lines, or with --audit-strict refuses requests",
    "check the disk and the permissions of --audit-log; it retries by itself",
  ],
  FRONT_THREAD_FAILING: [
    "warning",
    "could not start a front thread, so its other threads serve the clients",
    "check its limits on threads and memory; its log gives the error. After a minute, it tries again when a connection needs a thread",
  ],
  STAGE_FAILING: [
    "warning",
    "has a log or database thread that is stalled or could not start, so its main thread does that work",
    "its log names the thread. Restart the member if it lasts; --front-threads=0 starts no such threads",
  ],
  LOG_FAILING: [
    "warning",
    "drops lines of its server log",
    "check the disk or the reader of --log-outputs; the next line that is written ends this, and SIGHUP causes one",
  ],
  TRACING_FAILING: [
    "warning",
    "could not export its last traces",
    "check the collector at --distributed-tracing-address; the next export that succeeds ends this",
  ],
  USERS_FILE_FAILING: ["warning", "cannot apply its --auth-users-file", "correct the file; its log names the fault"],
  USERS_FILE_DOUBTFUL: [
    "warning",
    "has a doubtful prefix in its --auth-users-file[: {doubts}][, and {moreCount} more in its log]",
    'correct the prefix, which its log names. If it is meant, write it with key and range-end; for all keys, set both to "\\0"',
  ],
  USERS_FILE_REFUSED: [
    "lapse",
    "refuses its --auth-users-file for a doubtful new prefix, so the file's changes and revocations are not in effect[: {doubts}][, and {moreCount} more in its log]",
    "correct the prefix, which its log names. If it is meant, write it with key and range-end",
  ],
  USERS_FILE_DIFFERS: [
    "warning",
    "does not apply its --auth-users-file, because the cluster follows another version",
    "give every member the same file, and start or remove any member that is down",
  ],
  USERS_FILE_DISPUTED: [
    "lapse",
    "does not apply an edit of its --auth-users-file, because another member has another version, so the edit's revocations are not in effect",
    "give every member the same file",
  ],
  USERS_FILE_EARLIER: [
    "lapse",
    "has an earlier version of the --auth-users-file, which would give back revoked access, so nothing of it is in effect",
    "give every member the current file. If this version is meant, make it a new one: add a role of a new name, without permissions, to every copy",
  ],
  USERS_FILE_AWAITED: [
    "problem",
    "its data is restored, and may grant more than its --auth-users-file, which has not been applied",
    "give every member the same valid file; its log says what is wrong. To serve the restored grants, start without that flag",
  ],
  USERS_FILE_RESCUES: [
    "warning",
    "has an --auth-users-file that only rescues an administrator, and so revokes nothing",
    "remove the file once you can log in. To revoke all that it lacks, give it an empty list of roles",
  ],
  GRANTS_UNDECLARED: [
    "warning",
    "finds grants that its --auth-users-file does not declare[: {grants}][, and {moreCount} more in its log]",
    "add them to the file, or revoke them[ with {commands}]; its log has the command for each",
  ],
  GRANTS_MISSING: [
    "warning",
    "finds that grants of its --auth-users-file were taken away, and does not repeat them",
    "remove from the file the grants that its log names, or add them by hand",
  ],
  AUTHENTICATION_MISSING: [
    "warning",
    "gives every client full access, since authentication was never enabled: {reason}",
    "add the user root with the role root, and run `auth enable`; if the cluster is meant to be open, remove that variable, or set ALLOW_NONE_AUTHENTICATION=yes",
  ],
  SETTING_DOUBTFUL: [
    "warning",
    "has a doubtful setting[: {setting} {problem}]",
    `${SETTING_REMEDY}. If an empty or repeated value is meant, wait: its warning ends 72h after the member's start`,
  ],
  // Only `doctor` shows this, since the setting concerns neither access nor the backup, or seems to be meant.
  SETTING_NOTED: ["fine", "has a doubtful setting[: {setting} {problem}]", SETTING_REMEDY],
  CLIENT_MEMORY_LOW: [
    "warning",
    "has little memory left for clients, and may refuse new watches",
    "spread the clients over more members, or raise --max-buffered-bytes",
  ],
  GUESTS_REFUSED: [
    "warning",
    "has refused guests in the last minute, to keep capacity for authenticated clients",
    "spread the guests over more members, or raise {limit}",
  ],
  CONNECTIONS_LOW: [
    "warning",
    "has few connections left, and may refuse new ones",
    "spread the clients over more members, or raise --max-connections and the limit on file descriptors",
  ],
} as const satisfies Rows;

export const OTHERS = "{others} (cluster {otherClusterId}, revision {otherRevision})";

/**
 * Describes a member's data. It mentions unapplied writes because a member that takes no part in Raft applies nothing,
 * so its revision alone could make it look empty.
 */
const OWN_DATA = "revision {ownRevision}[ with unapplied writes in its WAL (up to log index {unappliedIndex})]";

function held<Why extends string, More extends string = "">(why: Why, more = "" as More) {
  return [
    "conflict",
    `{name} at {peerUrl} is held at ${OWN_DATA}, because ${why}`,
    `to give up the data of {name}, move its data directory away or run there: {discardCommand}. To keep it and give up the other, stop all members, run there: {keepCommand}, and start {name} first${more}`,
  ] as const;
}

function waits<Text extends string>(text: Text) {
  return ["warning", text, "remove the cause; the autopilot then continues by itself"] as const;
}

const JOINING = "waiting to join cluster {clusterId}";
const RESIZING = "[not shrinking to {size}: ][not adding {applicant}: ]";
const OVERSIZED = "the cluster has {voterCount} voters, and its size is {size}";
const NO_QUORUM = "no quorum, so nothing is changed: {neededCount} of {voterCount} voters are needed";
const RESTORE =
  "stop {restorer} and run there: {restoreCommand} --data-dir DIR --name {restorer} --initial-cluster {restorer}={peerUrl} --initial-advertise-peer-urls {peerUrl}";
/** All members must stop, because `recover` refuses to run while any other is reachable, even an empty one. */
const RECOVERY = "stop all members, run on the survivor with the newest data: {recoverCommand}, and start them again";

/** The autopilot's conditions, which occur only with `--cluster-peers`. */
export const AUTOPILOT_ROWS = {
  UNPLACED: waits("{error}"),
  SIZE_FILE_FAILING: waits("keeping the cluster size {size}: {error}"),
  ACTION_FAILING: waits("{action}; not done yet ({error})"),
  PEERS_SILENT: waits("a new cluster needs a response from every peer; waiting for {peers}"),
  PEERS_STARTING: waits("waiting for {members} to start"),
  PEERS_TOO_FEW: waits("a new cluster needs all {size} members; found only {members}"),
  PEERS_TOO_MANY: waits(
    "--cluster-peers resolves to {peerCount} empty members ({members}), but the size is {size}: correct the size, or give each cluster a DNS name of its own",
  ),
  PEERS_FOREIGN: waits("ignoring {members} at --cluster-peers: it belongs to another cluster"),
  PEERS_UNMATCHED: waits(
    "--cluster-peers lists {peers}, which is no member and has not responded: start it, or correct the entry",
  ),
  LISTS_DIFFER: waits("members disagree on --cluster-peers ({lists}): give all the same list"),
  APPLICANT_UNLISTED: waits("not adding {applicant}: the members' --cluster-peers or cluster size leave out {peerUrl}"),
  NAME_BEYOND_SIZE: waits(
    "{member} is numbered beyond the cluster size of {size}, so a member with a lower number may hold the data; waiting for DNS to show it. If there is none, choose a --name without a number",
  ),
  NAME_DUPLICATED: waits("two members are named {member}: give each its own --name"),
  NAME_OUTDATED: waits("{member} is listed as {listedName}: restart {member}"),
  EMPTY_DISK_COPIED: waits("the data directory of {member} is a copy of another member's: empty it"),
  DATA_SET_ASIDE: waits(
    "no member has a cluster, but the data directory of {members} holds data that was set aside (removed-*): restore the cluster, or move that data away to found a new one",
  ),
  PEERS_UNLISTED: waits(
    "this member is empty, but members that its --cluster-peers omits ({memberIds}) count it as their peer, and may hold the cluster's data. To join them, list them in --cluster-peers, with their --cluster-size. To found a new cluster, stop them",
  ),
  FOUNDER_AWAITED: waits("waiting for {member} to found the cluster"),
  PROMISES_AWAITED: waits("waiting for {members} to agree to found the cluster"),
  BACKUP_AWAITED: waits("waiting for {members} to read the backup, which may hold an earlier cluster"),
  BACKUP_UNREADABLE: waits("cannot read the backup: {error}"),
  BACKUP_MISSING: waits("--restore-from: {backupUrl} holds no backup"),
  BACKUP_AMBIGUOUS: waits(
    `all members are empty, but the backup holds several clusters or timelines ({clusterIds}), and does not show which to continue. Compare them with \`keelson backup list\`. To choose, ${RESTORE} --cluster ID --timeline ID. Then run \`keelson backup adopt\` on that directory`,
  ),
  BACKUP_FOUND: waits(
    `all members are empty, but {restorer} has found a backup. To restore it, start all members with --restore-if-empty, or ${RESTORE}. For a new cluster, choose another --backup-to`,
  ),
  JOINING: waits(JOINING),
  JOINING_AMBIGUOUS: waits("--cluster-peers leads to several clusters ({clusterIds}): give each cluster its own peers"),
  JOINING_LEADERLESS: waits(
    `${JOINING}, which has no leader. Check that this member's volume is mounted. If most members have lost their data, ${RECOVERY}`,
  ),
  JOINING_NAME_TAKEN: waits(`${JOINING}, whose member at {otherUrl} is also named {name}: choose another --name`),
  LEADER_AWAITED: waits("waiting for a leader"),
  NOT_READY: waits("not ready: catching up, in quarantine, exhausted, or its disk stalls"),
  QUORUM_UNREADY: waits("changing nothing: too few voters report that they are ready; waiting for {members}"),
  QUORUM_AWAY: waits(
    `${NO_QUORUM}; waiting for {members}[. Shrink to {size} in stages: start them again, wait until the cluster has removed them, and only then stop them][. If their data is lost, ${RECOVERY}]`,
  ),
  QUORUM_WIPED: waits(
    `${NO_QUORUM}, and {members} came back empty. Check that their volumes are mounted. If their data is lost, ${RECOVERY}`,
  ),
  VOTER_AWAY: waits("{member} is away, and keeps its place"),
  VOTERS_UNREADY: waits("waiting for {members} to serve"),
  VOTERS_TOO_FEW: waits(
    "the cluster has {voterCount} of {size} voters; waiting for an empty member at --cluster-peers",
  ),
  LEARNERS_BEHIND: waits("waiting for {members} to catch up"),
  LEARNER_STALLED: waits("the learner {members} is stalled: check its disk and its log, or start a spare"),
  LEARNERS_AT_LIMIT: waits("not adding {applicant}: {members} is still a learner (--max-learners)"),
  SIZES_DIFFER: waits(`${RESIZING}members disagree on the cluster size: {sizes}`),
  SIZE_UNREPORTED: waits(`${RESIZING}{members} reports no size; it may run without --cluster-peers`),
  SHRINK_AMBIGUOUS: waits("not shrinking to {size}: {peers} has not responded, and may be any of {members}"),
  SHRINK_BY_LEAVER: waits(`${OVERSIZED}; {name} has --leader-priority 0, and removes no member while one is away`),
  SHRINK_DISPUTED: waits("not shrinking: --cluster-peers omits {name}, but --leader-priority 0 marks {members}"),
  SHRINK_POSTPONED: waits(`${OVERSIZED}; waiting to see whether {members} comes back`),
  REMOVAL_UNSAFE: waits("not removing {member}, although {cause}: no quorum would be left"),
  SPARE: ["fine", `${JOINING}, which is complete at size {size}: this member is a spare`],
  WAL_MISSING: [
    "problem",
    "the data directory has a database, but the WAL is missing",
    "mount its volume, or correct --wal-dir. A restore without --wal-dir writes it to member/wal in the data directory: move it to --wal-dir. If the WAL is lost and no other member has the data, run keelson snapshot restore member/snap/db --skip-hash-check --to-last-readable --initial-cluster-token NEW_TOKEN",
  ],
  HELD_FORKED: held(`it has forked from the cluster that serves, which may lack its writes: ${OTHERS}`),
  HELD_REPLACED: held(`a restore or a recovery has replaced its cluster, and may lack its writes: ${OTHERS}`),
  HELD_RESTORED_BESIDE: held(`it was restored beside a cluster that serves: ${OTHERS}`),
  HELD_RESTORED_BEHIND: held(`it was restored, and the other members have continued without it: ${OTHERS}`),
  HELD_REVERTED: held("its disk has lost entries that {witness} has, up to revision {witnessRevision}"),
  HELD_FORKED_IN_BACKUP: held(
    "it has forked from the backup at {backupUrl}, which has other writes up to revision {otherRevision}",
  ),
  HELD_REPLACED_IN_BACKUP: held(
    "the backup at {backupUrl} shows that cluster {otherClusterId} has replaced it, up to revision {otherRevision}",
    ". If that cluster is only a copy, stop it, lift the hold with: {liftCommand}, and take the backup back with `keelson backup adopt`. Make copies with --restore-from",
  ),
  PEER_HELD: ["conflict", "{hold}"],
  DISK_REVERTED: [
    "conflict",
    `{name} at {peerUrl} waits at ${OWN_DATA}, because its disk has lost entries that it had acknowledged`,
    "it continues once the others have a quorum without it, or elect a leader again",
  ],
  CONTESTED: [
    "conflict",
    `{name} at {peerUrl} waits at ${OWN_DATA}, because {other} at {otherUrl} (cluster {otherClusterId}) has other data`,
    "stop the members of one side and empty their disks. To give up the data of {name}, move its data directory away",
  ],
  ID_TAKEN: [
    "conflict",
    "{other} at {otherUrl} has this member's ID {memberId}, so one data directory is a copy of the other",
    "stop the copy and move its data directory away; if this one is the original, then restart it",
  ],
  COPIED: ["conflict", "{other} at {otherUrl} has a copy of the data directory of {name}"],
  OTHER_DATA_SERVED: [
    "conflict",
    "other data is served by {members}",
    "stop all members of the side to give up, and start them again",
  ],
  OTHER_DATA_KEPT: ["conflict", "other data is kept, but not served, by {members}"],
  /** This wraps the text of a hold that was stored without a code, or with one that this release does not know. */
  EARLIER_CONFLICT: ["conflict", "{reason}"],
} as const satisfies Rows;

const FSYNC = "has a p99 WAL fsync latency of {p99Ms}";
const SLOW_DISK_REMEDY = "use a dedicated SSD, and check for other processes that load this disk";

/** The conditions that `status`, `doctor` and the console find by measuring members, or by comparing them. */
export const OBSERVED_ROWS = {
  CLUSTER_DOWN: ["problem", "{summary}", `restart or reconnect the members; if they are lost for good, ${RECOVER}`],
  CONFLICT: [
    "conflict",
    "{summary}",
    "delete nothing; run `status` against each member, and decide which data to keep",
  ],
  MEMBER_DOWN: ["problem", "{problem}", "restart it; if its disk is lost, replace it: `member remove {memberId}`"],
  ENDPOINT_DOWN: ["warning", "{problem}", "no member serves there: check its log, or remove it from --endpoints"],
  ENDPOINT_IS_PROXY: [
    "problem",
    "is a gRPC proxy, which does not list the cluster's members",
    "use the client URL of a member instead",
  ],
  OTHER_CLUSTER: ["conflict", "serves another cluster, {clusterId}, at revision {otherRevision}"],
  UNLISTED_MEMBER: ["conflict", "serves as member {memberId}, which this cluster does not list"],
  EVEN_VOTERS: [
    "warning",
    "has {voterCount} voters, which tolerate no more failures than {oddCount}",
    "add or remove a member",
  ],
  PUBLIC_KEYS_DIFFER: [
    "warning",
    "the members differ in what guests may read",
    "start all members with the same --auth-guest-role",
  ],
  SECRETS_DIFFER: [
    "warning",
    "the members differ in their secrets: {groups}",
    "copy the newest secret file to every member; `keelson secret rotate --dry-run` names those that lack it. A member accepts a removed secret until then",
  ],
  VERSIONS_DIFFER: ["warning", "differ: {versions}", "upgrade all members to the same version"],
  MIGRATING: [
    "fine",
    "{migratedCount} of {memberCount} members migrated; still on etcd: {members}",
    "replace them one at a time, the leader last",
  ],
  LAGGING: ["warning", "is {entryCount} entries behind", "its disk or network may be too slow"],
  LEARNER_READY: ["warning", "is a learner that has caught up", "promote it: `member promote {memberId}`"],
  RESPONSE_SLOW: ["warning", "takes {tookMs} to respond", "check its CPU load and the network latency"],
  FSYNC_FAST: ["fine", FSYNC],
  FSYNC_SLOW: ["warning", FSYNC, SLOW_DISK_REMEDY],
  PEERS_UNREACHED: [
    "warning",
    "cannot connect to {peers}",
    "check firewalls, routes, DNS and peer TLS: every member must reach the peer URL of every other",
  ],
  PEER_SLOW: [
    "warning",
    "has a p99 round-trip time of {p99Ms} to {peer}",
    "check the network and the peer's load; on slow links raise --heartbeat-interval and --election-timeout",
  ],
  CLOCK_OFFSET: [
    "warning",
    "has a clock offset of {offsetMs}",
    "synchronize the clocks with NTP: certificates and tokens depend on the time",
  ],
  BACKUP_EMPTY: ["warning", "has nothing to restore yet", BACKUP_REMEDY],
  BACKUP_FAILING: ["warning", "has failed in its last attempt on {members}", BACKUP_REMEDY],
  BACKUP_SCATTERED: [
    "problem",
    "is in a directory that the members do not share ({groups}), so none is sure to hold the newest state",
    "mount the same storage at the path of --backup-to on every machine, or use an object store",
  ],
  BACKUP_UNKNOWN: [
    "warning",
    "has an unknown state, since {cause}",
    `\`keelson backup list\` shows what can be restored. If this lasts, ${BACKUP_REMEDY}`,
  ],
  NAMESPACES_UNENFORCED: [
    "warning",
    "are not enforced by {members}: etcd enforces no limits",
    "send tenants only to the other members, or replace these with Keelson",
  ],
  NAMESPACES_PARTLY_ENFORCED: [
    "warning",
    "are only partly enforced by {members}: an older Keelson ignores newer limits",
    "upgrade these members; until then send tenants to the others, and `namespace update` too, or it may erase limits",
  ],
  NAMESPACES_OVERCOMMITTED: [
    "warning",
    "have quotas that add up to {percent}% of the cluster's",
    "tenants can be refused before they reach their quotas; lower those, or raise --quota-backend-bytes",
  ],
  NAMESPACES_IGNORED: [
    "warning",
    "have {ignoredCount} ignored definition(s), whose limits are not enforced",
    "`namespace list` gives the reason; delete the definition and create it again",
  ],
  SHARE_EXCEEDED: [
    "refusal",
    "writes are refused for the share of the cluster's quota, which is {percent} % used: {tenants}",
    "delete keys, revoke leases and run `compaction {upTo}`, or raise --quota-backend-bytes",
  ],
  HISTORY_FULL: [
    "warning",
    "puts are refused for --history-bytes: {prefixes}",
    "run `compaction {upTo}`, set --auto-compaction-retention, or raise that limit",
  ],
} as const satisfies Rows;

export const LOST_VALUE_ADVICE =
  'Check the disk. In a cluster, remove this member and add it again with an empty data directory. Otherwise restore a backup, or keep all other keys with "keelson snapshot restore DATA_DIR/member/snap/db --skip-hash-check --drop-damaged --data-dir NEW_DIR --initial-cluster-token NEW_TOKEN"';
/** The remedies that replace those of the rows where an autopilot manages the membership. */
export const AUTOPILOT_REMEDIES = {
  MEMBER_DOWN:
    "check its log and its volume, and start it with the same flags and secret; if its disk is lost, it rejoins by itself",
  EVEN_VOTERS: "give every member an odd cluster size; if it is odd already, wait until the autopilot has reached it",
  LEARNER_READY: "wait: the autopilot promotes it, or reports what it waits for",
} as const;
/** The remedy for the expiry of the certificate that a command itself presents. */
export const OWN_CERTIFICATE_REMEDY = "get a new certificate from the cluster's CA, and pass it with --cert and --key";
const PROBE = "p99 fsync latency is {p99Ms} ({sampleCount} samples)";
const MEMORY_NEED =
  "needs up to {neededBytes} of memory for {dataBytes} of data[, and {neededAtQuotaBytes} at its quota of {quotaBytes}]; its limit is {limitBytes}";
const TAKEOVER_NEED = "needs {neededBytes} of {resource} under Keelson; there are {availableBytes}";
const MAIN_THREAD = "has a main thread that is {percent} % busy ({averagePercent} % since its start)";
const NOT_COMPACTED = "is not compacted automatically by any Keelson member";
const COMPACTION_REMEDY =
  "set --quota-auto-compaction or --auto-compaction-retention on every member, unless a client compacts, as kube-apiserver does within ten minutes of its start";
const DESCRIPTORS = "the limit is {limitCount} per process";

export const DOCTOR_ROWS = {
  CLUSTER_HEALTHY: ["fine", "{summary}"],
  CLUSTER_IMPAIRED: ["warning", "{summary}"],
  CLUSTER_UNREACHED: ["problem", "{problem}"],
  CERTIFICATE_INVALID: ["problem", "is not a certificate", "pass a PEM file"],
  DISK_SUFFICES: ["fine", "needs {neededBytes} of disk space beside its WAL; it has {availableBytes}"],
  MEMORY_SUFFICES: ["fine", MEMORY_NEED],
  MEMORY_TOO_SMALL: [
    "warning",
    MEMORY_NEED,
    "raise the memory limit, lower --value-cache-bytes or --quota-backend-bytes, or compact more often",
  ],
  CACHE_TOO_LARGE: [
    "warning",
    "has a value cache of {cacheBytes}, more than half of its memory limit",
    "lower --value-cache-bytes, or raise the memory limit",
  ],
  BACKUP_ABSENT: [
    "warning",
    "no member has --backup-to",
    "set it on every member, unless `keelson backup run` or scheduled snapshots back this cluster up",
  ],
  BACKUP_UNCHECKED: [
    "warning",
    "was not checked, since not every member has reported on it",
    "pass a user's credentials, and check that every member is up, runs this release, and serves /metrics. `keelson backup list` shows what can be restored",
  ],
  BACKUP_RESTORABLE: ["fine", "{summary}"],
  COMPACTED_BY_MEMBERS: ["fine", "is compacted automatically by {members}"],
  COMPACTED_BY_KUBERNETES: ["fine", "is compacted by kube-apiserver"],
  COMPACTION_ABSENT: ["warning", `${NOT_COMPACTED}, and has never been compacted`, COMPACTION_REMEDY],
  COMPACTION_OVERDUE: ["warning", `${NOT_COMPACTED}, and its oldest revision is over an hour old`, COMPACTION_REMEDY],
  COMPACTION_UNCONFIRMED: [
    "warning",
    `${NOT_COMPACTED}, and nothing that this user may read shows that a client compacts regularly`,
    COMPACTION_REMEDY,
  ],
  HISTORY_CUT_SHORT: [
    "warning",
    "reaches back only {ageMs}, and the key {key} takes {percent} % of it, so a rollback needs a backup",
    "`top` shows who writes it. Write that key less often or with a smaller value, or give the history more space",
  ],
  HISTORY_UNCHECKED: [
    "warning",
    "reaches back only {ageMs}, and was not checked for a key that displaces the others",
    "run `doctor` as root or with the role keelson:monitor, and with a longer --command-timeout if the store is large. `top` shows the busiest keys",
  ],
  RETENTION_PARTIAL: [
    "warning",
    "is compacted only by the leader's retention, and there is none on {members}",
    "set the same --auto-compaction-retention on every member",
  ],
  MAIN_THREAD_FREE: ["fine", `${MAIN_THREAD}, so more cores would not help`],
  MAIN_THREAD_STARVED: [
    "warning",
    `${MAIN_THREAD}, and waits for a core {waitPercent} % of the time, so more cores would help`,
    "give the member more cores or a higher CPU limit, or move other programs off its cores",
  ],
  MAIN_THREAD_SHARED: [
    "warning",
    `${MAIN_THREAD}, and serves the busy connections itself, so more cores would help`,
    "front threads need three cores and 1.6 GB of memory, and take no part of the first two connections without TLS. With so few, set --front-threads=2",
  ],
  MAIN_THREAD_UNAIDED: [
    "warning",
    `${MAIN_THREAD}, and has no threads for its log and its database, which would take a part of its writes`,
    "those threads need four cores and 5 GB of memory. `top` shows which clients cause the load",
  ],
  OTHER_THREAD_FULL: [
    "warning",
    `${MAIN_THREAD}, but is limited by the thread "{thread}", which is {otherPercent} % busy`,
    "a connection stays on one front thread, so have the busiest client open more; `top` shows it. A stage needs faster cores",
  ],
  MAIN_THREAD_FULL: [
    "warning",
    `${MAIN_THREAD}, although other threads serve the connections, the log and the database, so more cores would not help`,
    "`top` shows which clients cause the load. Spread reads over the members, or use faster cores",
  ],
  QUOTA_TOO_SMALL_FOR_ETCD: [
    "warning",
    "has a database file of {fileBytes}, which may exceed its quota of {quotaBytes}; etcd would raise NOSPACE on it",
    "before etcd joins or takes over, give it --quota-backend-bytes={neededQuota} or more",
  ],
  VALUES_LOST: ["problem", "has damaged values, at revisions {revisions}", LOST_VALUE_ADVICE],
  DAMAGE_UNCHECKED: [
    "warning",
    "was not checked for recorded damage: {error}",
    "run this command as the user that owns the data directory",
  ],
  VOLUME_UNWRITABLE: ["problem", "is not writable: {error}", "the user that runs the member must own the directory"],
  VOLUME_FAST: ["fine", PROBE],
  VOLUME_SLOW: ["warning", PROBE, SLOW_DISK_REMEDY],
  VOLUME_TOO_SLOW: ["problem", PROBE, SLOW_DISK_REMEDY],
  VOLUME_UNCHECKED: ["warning", "was not checked for free space: {error}", "monitor its free space by other means"],
  VOLUME_VOLATILE: ["warning", "is on tmpfs: its data is lost on reboot", "choose another with --data-dir"],
  VOLUME_REMOTE: ["warning", "is on {fileSystem}: members need a local disk", "choose another with --data-dir"],
  VOLUME_LOW: ["warning", "has only {freeBytes} free", "free up space: a member cannot store puts on a full disk"],
  REWRITE_FITS: ["fine", "has {freeBytes} free, enough for a rewrite of the database or a received snapshot"],
  REWRITE_TOO_LARGE: [
    "warning",
    "has {freeBytes} free; a rewrite of the database or a received snapshot needs up to {neededBytes}",
    "free up space, or enlarge the volume",
  ],
  TAKEOVER_FITS: ["fine", TAKEOVER_NEED],
  TAKEOVER_LACKS_MEMORY: ["warning", TAKEOVER_NEED, "compact it first, or raise the memory limit"],
  TAKEOVER_LACKS_SPACE: ["warning", TAKEOVER_NEED, "compact it first, or enlarge the volume"],
  TAKEOVER_UNCHECKED: [
    "warning",
    "was not measured: {error}",
    "a running etcd changes the file while it is read: stop it, or run this again",
  ],
  OPEN_FILES_UNLIMITED: ["fine", "no known limit"],
  OPEN_FILES_SUFFICE: ["fine", DESCRIPTORS],
  OPEN_FILES_LOW: [
    "warning",
    DESCRIPTORS,
    "each connection needs one. Raise the hard limit, which takes root: LimitNOFILE=65536 for systemd, or nofile in the ulimits of a container or in /etc/security/limits.conf",
  ],
  PORT_FREE: ["fine", "is free"],
  PORT_IN_USE: [
    "problem",
    "is in use by another process ({error})",
    "`ss -ltnp | grep :{port}` shows the process, and needs sudo if it is another user's",
  ],
} as const satisfies Rows;

export const ROWS = { ...STATUS_ROWS, ...MEMBER_ROWS, ...AUTOPILOT_ROWS, ...OBSERVED_ROWS, ...DOCTOR_ROWS };
