// Repeated writes: fences, epochs and barriers. docs/internals/raft-extensions.md states the rules.
//
// One member, the sender, proposes the writes of its callers. The model checks three properties:
//
//   1. No write is applied twice.
//   2. No write is applied whose caller was told that it was not.
//   3. Acknowledged writes are applied in the order of their arrival, except those that are added to `mayBeOvertaken`.
//
// Raft is assumed: there is one committed log, its terms never decrease, and each term begins with an empty entry. An
// appended entry is committed at once. To the sender, a tail that the next leader replaces looks the same as an
// earlier election that it has not heard of yet. A lost message is one that is never delivered.
//
// FAULTS limits the steps that begin with FAULT, and BARRIERS limits the barriers that are sent.
// configuration: -DWRITES=2 -DTERMS=2 -DFAULTS=2 -DBARRIERS=2
// configuration: -DWRITES=3 -DTERMS=2 -DFAULTS=2 -DBARRIERS=1
// configuration: -DWRITES=2 -DTERMS=3 -DFAULTS=1 -DBARRIERS=1

#define FAULT(condition) (condition) && faultCount < FAULTS -> faultCount++
#define LINKS (TERMS + FAULTS)
#define CAPACITY (2 * WRITES + BARRIERS + TERMS)

// The content of an entry is the number of a write, or one of these. A set of writes is a bit mask.
#define BARRIER WRITES
#define EMPTY (WRITES + 1)
#define ALL ((1 << WRITES) - 1)
#define ONLY(content) ((1 << (content)) & ALL)
#define ADD(set, writes) set = set | (writes)
#define REMOVE(set, writes) set = set & ~(writes)

mtype = { HONORS_FENCES, IGNORES_FENCES };                 // A leader: Keelson, or etcd.
mtype = { SHORT_CHECK, LONG_CHECK, HELD_BACK };            // What a leader does with a proposal that arrives.
mtype = { IDLE, PROBING, HOLDING };                        // `BarrierState`.

// A proposal or an entry. The term of an unfenced proposal is 0. Run and epoch also stand for a barrier's request ID.
typedef Message { byte content, term, runId, epoch }

byte term = 1;
mtype leader;
byte highestEpoch[FAULTS + 1];                // `State.epochs`, by run.
chan link[LINKS] = [CAPACITY] of { Message }; // The sender's connection, and then its old ones. Each keeps its order.
chan checks = [2] of { Message };             // `ProposalChecks`.
chan held = [FAULTS] of { Message };          // `LeaderlessQueue`.
chan log = [CAPACITY] of { Message };         // The committed entries that the sender has not applied yet.

// The sender's view of its leader.
byte seenTerm = 1;
mtype seenLeader;
bool isFenced, wasInterrupted;
// `isFenced` is what the last stream to or from that member has announced, and a term can begin without a new stream.
#define SUPPORT (seenLeader == HONORS_FENCES)

// The sender's writes by `Stage`. A queued write that is not in `proposed` may also not have arrived yet.
byte queued = ALL, fenced, unfenced, proposed;
// `Attempts` compares the numbers of attempts. The model keeps the set that those comparisons select: the attempts that
// were in flight when entries were skipped.
byte attemptTerm[WRITES], skipped;
// `Barrier`.
mtype barrier = IDLE;
byte runId, epoch = 1, barrierTerm, suspects;

// These exist only for the properties and the bounds.
byte applied, acknowledged, refused, mayBeOvertaken, faultCount, barrierCount;

// Scratch variables, which have no meaning between two steps.
hidden Message m;
hidden byte i, slot, chosen, lost, route, isDropped, isSkipped, mustWait;

// ---- The leader

inline append() {
  assert(!(applied & ONLY(m.content))); // Property 1.
  assert(!(refused & ONLY(m.content))); // Property 2.
  ADD(applied, ONLY(m.content));
  if :: m.content != BARRIER -> m.runId = 0; m.epoch = 0 :: else fi; // Unused fields would only add states.
  m.term = term;
  log ! m
}

inline takeEpoch() {
  slot = 0;
#ifndef WITHOUT_RUN
  slot = m.runId;
#endif
#ifndef WITHOUT_EPOCH
  if
  :: leader == HONORS_FENCES && m.term == term ->
    isDropped = m.epoch < highestEpoch[slot];
    assert(!isDropped || m.runId < runId || m.epoch < epoch); // Only the sender voids its proposals.
    highestEpoch[slot] = (isDropped -> highestEpoch[slot] : m.epoch)
  :: else
  fi
#endif
}

// An unfenced proposal can reach the present leader even if it was sent to a former one, which forwards it.
inline appendProposal() {
  isDropped = false;
#ifndef WITHOUT_CHECK_AT_APPEND
  takeEpoch();
#endif
#ifndef WITHOUT_FENCE
  isDropped = isDropped || (m.term != 0 && m.term != term);
#endif
  if :: !isDropped -> append() :: else fi
}

inline receive(from) {
  link[from] ? m;
  // The member that led the fence's term may have restarted as a program that ignores fences.
  isDropped = leader == IGNORES_FENCES && m.term != 0;
#ifdef WITHOUT_FENCED_ROUTE
  if :: isDropped -> append() :: else fi;
#endif
#ifdef WITHOUT_CHECK_AT_APPEND
  takeEpoch();
#endif
  if
  :: isDropped
  :: !isDropped && route == LONG_CHECK -> checks ! m
#ifndef WITHOUT_ORDERED_CHECKS
  :: !isDropped && route == SHORT_CHECK && len(checks) > 0 -> checks ! m
#endif
  // Exception to property 3: a full or overloaded leader holds a proposal back, or drops it, while later ones pass.
  :: !isDropped && route == HELD_BACK -> held ! m; ADD(mayBeOvertaken, ONLY(m.content))
  :: else -> appendProposal()
  fi
}

inline chooseLeader() {
  if :: leader = HONORS_FENCES :: leader = IGNORES_FENCES fi
}

inline startTerm() {
  term++;
  for (i : 0 .. FAULTS) { highestEpoch[i] = 0 }
  m.content = EMPTY;
  append()
}

proctype Connection(byte n) {
end: do
  :: atomic {
      if
      :: len(link[n]) > 0 && len(checks) < 2 -> route = SHORT_CHECK
      :: FAULT(len(link[n]) > 0 && len(checks) == 0); if :: route = LONG_CHECK :: route = HELD_BACK fi
      fi;
      d_step { receive(n) }
    }
  od
}

proctype Leader() {
end: do
  :: d_step { len(checks) > 0 -> checks ? m; appendProposal() }
  :: d_step { len(held) > 0 -> held ? m; appendProposal() }
  :: atomic { term < TERMS -> chooseLeader(); d_step { startTerm() } }
  od
}

// ---- The sender

inline send(what) {
  m.content = what; m.term = (isFenced -> seenTerm : 0); m.runId = runId; m.epoch = epoch;
  link[0] ! m
}

inline chooseOldConnection() {
  slot = 1;
  do :: len(link[slot]) > 0 -> slot++ :: else -> break od
}

// What is still in the connection may arrive at any later time.
inline replaceConnection() {
  chooseOldConnection();
  do :: len(link[0]) > 0 -> link[0] ? m; link[slot] ! m :: else -> break od;
  skip
}

// A connection breaks, the leader replaces its stream, or a stream takes over from POSTs.
inline changeRoute() {
#ifndef WITHOUT_ROUTE_REPORT
  wasInterrupted = true;
#endif
  replaceConnection()
}

// A stream opens, and announces what the leader really supports (`PeerStatus.streamOpened`). No loss is reported. The
// unfenced proposals so far may be in POSTs, so every later proposal may overtake them, even a barrier.
inline learnSupport() {
  isFenced = SUPPORT;
  chooseOldConnection();
  i = len(link[0]);
  do :: i > 0 -> i--; link[0] ? m; link[(m.term == 0 -> slot : 0)] ! m :: else -> break od;
  skip
}

// Sets `chosen` to the attempts in flight that were made before term `limit`.
inline chooseBefore(limit) {
  chosen = 0;
  for (i : 0 .. WRITES - 1) { ADD(chosen, (attemptTerm[i] < limit -> ONLY(i) & (fenced | unfenced) : 0)) }
  skip
}

// Forgets the attempts in `chosen`. The barrier is idle once it has no suspect left.
inline endAttempts() {
  REMOVE(fenced, chosen); REMOVE(unfenced, chosen); REMOVE(suspects, chosen);
  REMOVE(skipped, chosen);
  for (i : 0 .. WRITES - 1) { attemptTerm[i] = (chosen & ONLY(i) -> 0 : attemptTerm[i]) }
  if :: suspects == 0 -> barrier = IDLE; barrierTerm = 0 :: else fi
}

// The attempts in `chosen` are unseen after a barrier or a later term. Repeats those that are known to be lost. The
// other fenced ones end with an unknown outcome, and unfenced ones stay in flight.
inline repeatChosen() {
#ifndef WITHOUT_FENCED_ONLY
  chosen = chosen & fenced;
#endif
  lost = chosen;
#ifndef WITHOUT_SKIP_CHECK
  REMOVE(lost, skipped);
#endif
  ADD(queued, lost);
  endAttempts()
}

// `Sender.drain`, for one write.
inline drain(write) {
  mustWait = (ONLY(write) - 1) & queued & ~proposed;
#ifndef WITHOUT_ARRIVAL_ORDER
  mustWait = (ONLY(write) - 1) & queued;
#endif
#ifndef WITHOUT_HOLD
  mustWait = mustWait || barrier == HOLDING;
#endif
#ifndef WITHOUT_WAIT_FOR_OLD_TERM
  chooseBefore(seenTerm);
  mustWait = mustWait || (fenced & chosen);
  assert(mustWait || barrier == IDLE || barrierTerm == seenTerm); // `Barrier.fenceIn` asserts the same.
#endif
#ifndef WITHOUT_WAIT_FOR_FENCED
  mustWait = mustWait || (fenced && !isFenced);
#endif
  if
  :: !mustWait ->
    send(write);
    attemptTerm[write] = seenTerm;
    REMOVE(queued, ONLY(write)); ADD(proposed, ONLY(write));
    if
    :: isFenced -> ADD(fenced, ONLY(write))
    :: else -> ADD(unfenced, ONLY(write)); ADD(mayBeOvertaken, ONLY(write)) // Exception to property 3.
    fi
  :: else
  fi
}

// `Barrier.review`: the attempts in flight become suspects, and later ones get a higher epoch.
inline raiseEpoch(next) {
  chooseBefore(seenTerm);
  if
  :: fenced & ~chosen ->
    epoch++; suspects = fenced & ~chosen; barrierTerm = seenTerm; barrier = next;
#ifdef WITHOUT_FENCED_SUSPECTS
    ADD(suspects, unfenced & ~chosen);
#endif
    if :: isFenced && barrierCount < BARRIERS -> barrierCount++; send(BARRIER) :: else fi
  :: else
  fi
}

// `Sender.review`, after a connection has broken.
inline reviewInterruption() {
  if
  :: barrier == IDLE -> raiseEpoch(HOLDING)
#ifndef WITHOUT_SECOND_RAISE
  :: barrier == PROBING -> raiseEpoch(HOLDING)
#else
  :: barrier == PROBING -> barrier = HOLDING
#endif
  :: else
  fi;
  wasInterrupted = false
}

inline onTermApplied(appliedTerm) {
  chooseBefore(appliedTerm);
  repeatChosen()
}

inline onBarrierApplied() {
  chosen = fenced;
#ifndef WITHOUT_SUSPECTS
  chosen = suspects;
#endif
#ifndef WITHOUT_OWN_BARRIER
  chosen = (m.runId == runId && m.epoch == epoch -> chosen : 0);
#endif
#ifdef WITHOUT_FENCED_SUSPECTS
  ADD(fenced, chosen); REMOVE(unfenced, chosen);
#endif
  repeatChosen()
}

inline apply() {
  if
  :: ONLY(m.content) & (fenced | unfenced) ->
    chosen = ONLY(m.content);
    assert(acknowledged < chosen || (mayBeOvertaken & chosen)); // Property 3.
    ADD(acknowledged, chosen);
    endAttempts()
  :: m.content == BARRIER -> onBarrierApplied()
  :: else
  fi
}

// The sender gets an entry only after it has heard of the entry's term.
inline takeEntry() {
  log ? <m>;
  if
  :: m.term <= seenTerm ->
    log ? m;
    if :: isSkipped -> skipped = fenced :: else -> apply() fi;
    onTermApplied(m.term)
  :: else
  fi
}

inline hearOfTerm() {
  seenTerm = term; seenLeader = leader; isFenced = SUPPORT;
#ifdef WITHOUT_LATER_TERM_APPLIED
  onTermApplied(seenTerm);
#endif
  replaceConnection()
}

// The callers of the old process get no response. The writes that were never proposed arrive at the new one.
inline restart() {
  chosen = proposed; endAttempts(); REMOVE(queued, proposed);
  runId++; epoch = 1; wasInterrupted = false;
  replaceConnection()
}

// A write times out, its caller leaves, or it fails its checks before it is repeated.
inline fail(write) {
  chosen = ONLY(write);
#ifndef WITHOUT_UNKNOWN_OUTCOME
  ADD(refused, chosen & queued);
#else
  ADD(refused, chosen);
#endif
  assert(!(refused & applied)); // Property 2.
  REMOVE(queued, chosen); endAttempts()
}

proctype Write(byte n) {
end: do
  :: d_step { queued & ONLY(n) && !wasInterrupted -> drain(n) }
  :: d_step { FAULT(proposed & (queued | fenced | unfenced) & ONLY(n)); fail(n) }
  od
}

#define MAY_SEND_BARRIER (!wasInterrupted && isFenced && barrierCount < BARRIERS)

proctype Sender() {
end: do
  :: d_step { seenTerm < term -> hearOfTerm() }
  :: d_step { wasInterrupted -> reviewInterruption() }
  :: d_step { !wasInterrupted && barrierCount < BARRIERS && barrier == IDLE -> raiseEpoch(PROBING) } // An attempt has stayed unseen for long.
  :: d_step { MAY_SEND_BARRIER && barrierTerm == seenTerm -> barrierCount++; send(BARRIER) } // So has the barrier.
  :: atomic {
      if
      :: len(log) > 0 -> isSkipped = false
      :: FAULT(len(log) > 0); isSkipped = true                           // A snapshot replaces this entry,
      :: len(log) > 0 && fenced && skipped == fenced -> isSkipped = true // and any number of further ones.
      fi;
      d_step { takeEntry() }
    }
  :: d_step { FAULT(true); changeRoute() }
  // The sender has had no stream with the leader yet, the last one was with another program on that member, or the
  // former leader is now another program.
  :: d_step { FAULT(isFenced == SUPPORT); isFenced = !isFenced }
  :: d_step { isFenced != SUPPORT -> learnSupport() }
  :: d_step { FAULT(true); restart() }
  od
}

init {
  byte n;
  atomic {
    chooseLeader();
    seenLeader = leader; isFenced = SUPPORT;
    run Leader(); run Sender();
    for (n : 0 .. WRITES - 1) { run Write(n) }
    for (n : 0 .. LINKS - 1) { run Connection(n) }
  }
}
