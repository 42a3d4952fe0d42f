// Applying before the WAL: one member whose disk may stall at any step, and whose power may fail between any two.
// docs/internals/raft-extensions.md explains the rules. Comments name the code that a step stands for.
//
// Raft's guarantees are assumed. The log of each term's leader is chosen at the start, and a leader may commit any
// entry that all later leaders have, with or without this member. Any message of any leader may arrive at any time,
// which covers loss, delay and repetition. A leader treats its own disk like a follower's, so it needs no other steps.
//
// configuration: -DENTRIES=2 -DTERMS=3
// configuration: -DENTRIES=3 -DTERMS=2

// A log is a number of three digits, which are the terms of its entries: 130 has two entries, of the terms 1 and 3.
// It includes the entries that a snapshot has replaced. An entry is represented by the log that ends with it.
#define UNIT(index)        ((index) == 0 -> 1000 : ((index) == 1 -> 100 : ((index) == 2 -> 10 : 1)))
#define PREFIX(log, index) ((log) - (log) % UNIT(index))
#define LENGTH(log)        ((log) % 10 -> 3 : ((log) % 100 -> 2 : ((log) -> 1 : 0)))
#define AGREE(a, b, index) (PREFIX(a, index) == PREFIX(b, index))
#define MIN(a, b)          ((a) < (b) -> (a) : (b))
#define MAX(a, b)          ((a) > (b) -> (a) : (b))

// The rest of the cluster.
short leaderLog[TERMS + 1];
byte leaderCommit[TERMS + 1];
byte counted;                   // A leader has counted this member in the quorum that committed the entries up to here.
byte announced;                 // The highest commit index that a heartbeat may carry.
#define IS_COMMITTED(log, index) AGREE(log, leaderLog[TERMS], index)

// The member's disk. A state is represented by its applied index.
short walLog;
byte walTerm, walCommit;
byte walRecord, walStart;       // The last snapshot record, and the last one that a hard state has committed.
byte database, receivedFile;    // The leader's snapshot stays in a file of its own until it is installed.

// Raft: State and StorageProgress.
short log;
byte term, commit, durable, applicable, pendingSnapshot;
#ifndef WITHOUT_SNAPSHOT_NOT_DURABLE
#define DURABLE_INDEX (pendingSnapshot -> 0 : durable)
#else
#define DURABLE_INDEX durable
#endif

// AppendQueue and LogWriter. A write has a snapshot, `count` entries, a hard state, and two waiting messages: an
// acknowledgement for the leader, and the storage response, which tells Raft that `stored` is durable. Of an
// acknowledgement, only the part that its leader can commit is kept.
typedef Write { byte snapshot, count, term, commit, acknowledged; short stored }
Write queue[2], writing, none;
bit last;                       // The write into which the next Ready is merged.
chan queuedEntries = [ENTRIES * TERMS] of { short };
chan writingEntries = [ENTRIES * TERMS] of { short };
byte loggedTerm, loggedCommit;
mtype = { idle, savingSnapshot, committingSnapshot, appending, committingRecord, savingRecord };
mtype writer = idle;

// Checkpointer and SnapshotInstall: the indexes of the states that they are saving, or 0.
byte captured, installing;
bool isRecordPending, mayInstall;
// A rewrite, and the index of the state in its new file. Other checkpoints may pass it while it is copying.
mtype = { noRewrite, copying, replacing };
mtype rewrite = noRewrite;
byte rewritten;

// Scratch variables, which are 0 between steps.
byte t, i, n, applied;
short entry;
bool isStopped;
// The invariants are variables, so that Spin reports a violation by name.
bool keepsAcknowledged = true, walCoversDatabase = true, canRestart = true, appliesOnlyCommitted = true;
bool keepsTerm = true, continuesWal = true, mayReleaseSegments = true;

inline checkInvariants() {
  // No acknowledged write is lost: the WAL has every committed entry for which a leader has counted this member.
  keepsAcknowledged = IS_COMMITTED(walLog, counted);
  // No stored state is ahead of the WAL.
  walCoversDatabase = IS_COMMITTED(walLog, database);
  // A restart finds a committed snapshot record with its state, and replays only committed entries.
  canRestart = walStart <= walCommit && IS_COMMITTED(walLog, walCommit) &&
    (database >= walStart || receivedFile == walStart);
  appliesOnlyCommitted = IS_COMMITTED(log, commit);
  assert(keepsAcknowledged); assert(walCoversDatabase); assert(canRestart); assert(appliesOnlyCommitted)
}

inline copy(from, to) {
  to.snapshot = from.snapshot; to.count = from.count; to.term = from.term; to.commit = from.commit;
  to.acknowledged = from.acknowledged; to.stored = from.stored
}
inline clear(entries) { do :: entries ? _ :: empty(entries) -> break od }
inline countInQuorum(through) { counted = MAX(counted, through); announced = MAX(announced, counted) }

// ApplyQueue does not wait for the WAL, and may be anywhere among the entries that Raft has handed to it.
inline chooseApplied() { select (applied : database .. applicable) }

// Each leader continues a prefix of an earlier leader's log with entries of its own term.
inline chooseLeaders() {
  for (t : 1 .. TERMS) {
    select (i : 0 .. t - 1);
    select (n : 0 .. LENGTH(leaderLog[i]));
    leaderLog[t] = PREFIX(leaderLog[i], n) + PREFIX(111 * t, ENTRIES) - PREFIX(111 * t, n);
    leaderCommit[t] = ENTRIES;
    for (i : 1 .. t) {
      do :: !AGREE(leaderLog[i], leaderLog[t], leaderCommit[i]) -> leaderCommit[i]-- :: else -> break od
    }
  }
}

// ---- Messages from the leader of term t (following.ts), and the Ready that follows each of them.

inline acknowledge(index) {
  n = MIN(index, leaderCommit[t]);
#ifdef WITHOUT_DURABLE_ACKNOWLEDGEMENT
  countInQuorum(n);
#endif
#ifdef WITHOUT_MESSAGES_LAST
  queue[0].acknowledged = MAX(queue[0].acknowledged, n);
#endif
  queue[last].acknowledged = MAX(queue[last].acknowledged, n)
}

// The append follows index i, and has one entry or none.
inline onAppend() {
  select (i : MAX(commit, 1) - 1 .. LENGTH(log));
  if
  :: i < commit -> acknowledge(commit)
  :: i >= commit && !AGREE(log, leaderLog[t], i)        // The rejection promises nothing.
  :: else ->
    if :: i < ENTRIES -> i++ :: true fi;
    if
    :: !AGREE(log, leaderLog[t], i) ->
      log = PREFIX(leaderLog[t], i);
#ifndef WITHOUT_DURABLE_TRUNCATION
      durable = MIN(durable, i - 1);
#endif
      queuedEntries ! log; queue[last].count++
    :: else
    fi;
    select (n : commit .. MAX(commit, MIN(i, leaderCommit[t])));
    commit = n;
    acknowledge(i)
  fi
}

// The response carries the receipt n, with which the leader only decides what to send next (onReceipt).
inline onHeartbeat() {
  commit = MAX(commit, MIN(announced, leaderCommit[t]));
  do :: n < leaderCommit[t] && AGREE(log, leaderLog[t], n + 1) -> n++ :: else -> break od;
#ifdef WITHOUT_UNCOUNTED_RECEIPT
  countInQuorum(n);
#endif
#ifdef WITHOUT_HEARTBEAT_LIMIT
  announced = MAX(announced, n);
#endif
}

inline onSnapshot() {
  select (i : commit + 1 .. leaderCommit[t]);
  commit = i;
  if
  :: !AGREE(log, leaderLog[t], i) ->
    log = PREFIX(leaderLog[t], i); durable = i; pendingSnapshot = i;
#ifndef WITHOUT_RECORD_DROP
    isRecordPending = false;
#endif
    // AppendQueue.#supersede drops the queued entries, and keeps the messages.
    n = MAX(queue[0].acknowledged, queue[1].acknowledged);
    clear(queuedEntries); copy(none, queue[0]); copy(none, queue[1]); last = 0;
    queue[0].snapshot = i; queue[0].acknowledged = n
  :: else
  fi;
  acknowledge(i)
}

inline receive() {
  select (t : MAX(term, 1) .. TERMS);
  term = t;
  if :: onAppend() :: onHeartbeat() :: commit < leaderCommit[t] -> onSnapshot() fi
}

// Each Ready replaces the hard state and the storage response of the last write, so only the final ones matter.
inline closeWrite() {
  queue[last].term = term; queue[last].commit = commit;
  if :: LENGTH(log) > durable -> queue[last].stored = log :: else fi
}

// ---- The WAL. Records become durable one at a time, so a power failure may tear a write between any two.

// A committed snapshot record replaces a log that does not contain its entry (findSnapshot, LogReader).
inline readWal() {
  if :: walRecord <= walCommit -> walStart = walRecord :: else fi;
  if :: !IS_COMMITTED(walLog, walStart) -> walLog = PREFIX(leaderLog[TERMS], walStart) :: else fi
}

inline writeHardState(index) {
  keepsTerm = writing.term >= walTerm;
  assert(keepsTerm);
  walTerm = writing.term; walCommit = index; readWal()
}

inline writeEntry() {
  writingEntries ? entry;
  continuesWal = LENGTH(entry) > walCommit && AGREE(walLog, entry, LENGTH(entry) - 1);
  assert(continuesWal);
  walLog = entry
}

// LogWriter.#takeAppend
inline takeAppend() {
  if :: !last -> closeWrite() :: else fi;
  copy(queue[0], writing); copy(queue[1], queue[0]); copy(none, queue[1]); last = 0;
  do :: writing.count > 0 -> queuedEntries ? entry; writingEntries ! entry; writing.count-- :: else -> break od;
#ifndef WITHOUT_COMMIT_FLOOR
  writing.commit = MAX(writing.commit, loggedCommit);
#endif
  loggedTerm = writing.term; loggedCommit = writing.commit
}

// LogWriter.#saveRecord, which overtakes the queued writes.
inline beginRecord() {
  chooseApplied();
#ifndef WITHOUT_RECORD_COMMIT_LIMIT
  loggedCommit = MAX(loggedCommit, MIN(applied, DURABLE_INDEX));
#else
  loggedCommit = MAX(loggedCommit, applied);
#endif
#ifdef WITHOUT_RECORD_TERM
  loggedTerm = term;
#endif
  writing.term = loggedTerm; writing.commit = loggedCommit; writing.snapshot = database;
  isRecordPending = false; writer = committingRecord
}

// RaftMessages.sendWritten and onStorageAppended.
inline onWritten() {
  countInQuorum(writing.acknowledged);
  n = LENGTH(writing.stored);
#ifndef WITHOUT_STORED_TERM_CHECK
  if :: writing.term != term -> n = 0 :: else fi;
#endif
#ifndef WITHOUT_STORED_ENTRY_CHECK
  if :: !AGREE(log, writing.stored, n) -> n = 0 :: else fi;
#endif
  durable = MAX(durable, n);
  if :: writing.snapshot == pendingSnapshot -> pendingSnapshot = 0 :: else fi;
  if :: writing.snapshot -> mayInstall = true :: else fi
}

inline stepWriter() {
  if
  :: writer == idle && isRecordPending -> beginRecord()
  :: writer == committingRecord ->
#ifndef WITHOUT_RECORD_COMMIT
    writeHardState(writing.commit);
#endif
    writer = savingRecord
  :: writer == savingRecord ->
    walRecord = writing.snapshot; readWal();
    mayReleaseSegments = walStart == writing.snapshot && walStart >= installing;
    assert(mayReleaseSegments);
    copy(none, writing); writer = idle
  // LogWriter.#replaceLog
  :: writer == idle && !isRecordPending && queue[0].snapshot && !installing ->
    d_step { takeAppend() }; installing = writing.snapshot; receivedFile = installing;
#ifdef WITHOUT_INSTALL_AFTER_WAL
    mayInstall = true;
#endif
    writer = savingSnapshot
  :: writer == savingSnapshot -> walRecord = writing.snapshot; readWal(); writer = committingSnapshot
  :: writer == committingSnapshot ->
#ifndef WITHOUT_SNAPSHOT_COMMIT
    if :: nempty(writingEntries) -> writeHardState(writing.snapshot) :: empty(writingEntries) fi;
#endif
    writer = appending
  // LogWriter.start, and `writeApplied` after a stop.
  :: writer == idle && !isRecordPending && !queue[0].snapshot -> d_step { takeAppend() }; writer = appending
  :: writer == appending && nempty(writingEntries) -> writeEntry()
  :: writer == appending && empty(writingEntries) ->
    // Wal.append may keep a new commit index in its buffer, except for the one that commits a snapshot.
    if :: writeHardState(writing.commit) :: walCommit >= writing.snapshot -> writeHardState(walCommit) fi;
    d_step { if :: !isStopped -> onWritten() :: else fi; copy(none, writing); writer = idle }
  fi
}

// ---- The state and its database.

// Checkpointer.#save: capture a state and wait for the WAL, write the database or fail, and perhaps request a record.
#define IS_CHECKPOINT_IDLE (!captured && !isRecordPending && writer != committingRecord && writer != savingRecord)
#ifndef WITHOUT_PASSING_BLOCK
#define MAY_CHECKPOINT (IS_CHECKPOINT_IDLE && rewrite != replacing)
#else
#define MAY_CHECKPOINT IS_CHECKPOINT_IDLE
#endif
inline stepCheckpoint() {
  if
  :: MAY_CHECKPOINT && !installing && applicable > database ->
    chooseApplied();
#ifndef WITHOUT_CHECKPOINT_WAIT
    if :: applied > DURABLE_INDEX -> applied = 0 :: else fi;
#endif
    if :: applied > database -> captured = applied :: else fi
  :: captured -> if :: database = captured :: true fi; captured = 0
#ifndef WITHOUT_RECORD_REFUSAL
  :: IS_CHECKPOINT_IDLE && database > walStart && !queue[0].snapshot && !installing -> isRecordPending = true
#else
  :: IS_CHECKPOINT_IDLE && database > walStart -> isRecordPending = true
#endif
  fi
}

// Checkpointer.#rewrite and CheckpointFile.rewrite. Each round copies a captured state to a new file, which a restart
// removes. The checkpoints that pass the rewrite are those of `stepCheckpoint`, and so is the record that follows it.
#ifndef WITHOUT_PASSING_WAIT
#define MAY_END_ROUND IS_CHECKPOINT_IDLE
#else
#define MAY_END_ROUND true
#endif
inline stepRewrite() {
  if
  :: rewrite == noRewrite && IS_CHECKPOINT_IDLE && !installing ->
    chooseApplied();
    if :: applied <= DURABLE_INDEX -> rewritten = applied; rewrite = copying :: else fi
  // A round ends once no checkpoint is passing (`stopPassing`).
#ifndef WITHOUT_CATCH_UP
  :: rewrite == copying && MAY_END_ROUND && rewritten >= database -> rewrite = replacing
#else
  :: rewrite == copying && MAY_END_ROUND -> rewrite = replacing
#endif
  :: rewrite == copying && MAY_END_ROUND && rewritten < database && !installing ->
    chooseApplied();
#ifndef WITHOUT_CATCH_UP_WAIT
    if :: applied > DURABLE_INDEX -> applied = rewritten :: else fi;
#endif
    rewritten = applied
  :: rewrite == replacing -> database = rewritten; rewritten = 0; rewrite = noRewrite
  :: rewrite != noRewrite && IS_CHECKPOINT_IDLE -> rewritten = 0; rewrite = noRewrite   // It fails or is given up.
  fi
}

// SnapshotInstall.install replaces the database file, and later the state in memory.
#define IS_CHECKPOINTER_IDLE (IS_CHECKPOINT_IDLE && rewrite == noRewrite)
inline stepInstall() {
  if
#ifndef WITHOUT_INSTALL_WAIT
  :: mayInstall && IS_CHECKPOINTER_IDLE ->
#else
  :: mayInstall ->
#endif
    database = installing; receivedFile = 0; mayInstall = false
  :: installing && !receivedFile -> applicable = MAX(applicable, installing); installing = 0
  fi
}

// Lifecycle.#stop and LogWriter.writeApplied, from the moment at which the checkpoints have ended and the loop stops.
// An install may be at any step then, and never ends: the state in memory stays one from before the snapshot. A power
// failure during a stop leaves what one before it could leave.
inline stop() {
  IS_CHECKPOINTER_IDLE;
  isStopped = true;
  if :: installing -> select (applied : 0 .. installing - 1) :: else -> chooseApplied() fi;
  do :: writer != idle -> stepWriter() :: else -> break od;
  if
  :: applied <= DURABLE_INDEX
  :: applied > DURABLE_INDEX && queue[0].snapshot ->
#ifndef WITHOUT_STOP_REFUSAL
    applied = database;
#endif
  :: else ->
#ifndef WITHOUT_STOP_WAIT
    do :: len(queuedEntries) > 0 || writer != idle -> stepWriter() :: else -> break od;
#endif
  fi;
#ifndef WITHOUT_STOP_DURING_INSTALL
  if :: installing -> applied = database :: else fi;
#endif
  database = applied; checkInvariants()
}

// The power fails or the process ends, and the member starts from its disk (`restart` in bootstrap.ts).
inline restart() {
  database = MAX(database, walStart); receivedFile = 0;
#ifndef WITHOUT_RECORD_SUPERSEDING
  walRecord = walStart;
#endif
#ifndef WITHOUT_RESTART_COMMIT
  commit = MAX(walCommit, database);
#else
  commit = walCommit;
#endif
  log = walLog; term = walTerm; durable = LENGTH(log); pendingSnapshot = 0; loggedTerm = term; loggedCommit = commit;
  clear(queuedEntries); clear(writingEntries); copy(none, queue[0]); copy(none, queue[1]); copy(none, writing);
  last = 0; writer = idle; captured = 0; installing = 0; isRecordPending = false; mayInstall = false;
  rewrite = noRewrite; rewritten = 0
}

// Clears what no later step reads, so that Spin recognizes equal states.
inline forget() {
  for (t : 1 .. walTerm - 1) { leaderLog[t] = 0; leaderCommit[t] = 0 }
  for (i : 0 .. 1) { if :: queue[i].acknowledged <= counted -> queue[i].acknowledged = 0 :: else fi }
  if :: writing.acknowledged <= counted -> writing.acknowledged = 0 :: else fi;
  t = 0; i = 0; n = 0; applied = 0; entry = 0; isStopped = false
}

active proctype member() {
  atomic { chooseLeaders(); forget() }
  do
  :: atomic {
      if
      :: receive()
      :: !last && queue[0].count > 0 -> closeWrite(); last = 1                // AppendQueue.add begins another write.
      :: stepWriter()
      :: stepCheckpoint()
      :: stepRewrite()
      :: stepInstall()
      :: stop(); d_step { restart() }
      :: d_step { restart() }
      fi;
      d_step {
        if :: !pendingSnapshot -> applicable = commit :: else fi;             // State.applicableIndex
        checkInvariants(); forget()
      }
    }
  od
}
