/* commit.pml: the commit of a transaction over two shards, small enough to be explored completely.
 *
 * Modelled: two shards with clocks that differ. The transaction changes the primary document P on the first shard and Q on the
 * second. One of the two documents may move to the other shard; the outcome moves with P. The transaction's proxy may die at any
 * step. Each of its messages may stay unanswered, and then arrive late, twice or never. A second proxy repeats the client's commit.
 * The shard of Q asks for the outcome. A leader changes, a plain write changes Q, a snapshot reads one document at any time T, and
 * the outcome expires. A log entry is one atomic step.
 * Not modelled: more shards, a second transaction, indexes, entries in flight, the limits of the history, drops, change streams.
 *
 * Checked by assertions:
 *   - The change of Q is applied only after a commit, and is never forgotten after one.
 *   - A client hears "committed" only when both changes are applied, and "aborted" only if no commit can follow.
 *   - A snapshot at T sees a change exactly if the transaction commits with C <= T. So it sees all or nothing.
 *   - The versions of Q have growing times, and the plain write is not lost.
 * Checked by the ltl formula `ends`, under weak fairness: each lock ends, and the move ends.
 *
 * All of that together has too many states. So a run with TIMES has the clocks and the snapshot, but no lost answers, second
 * proxy or expiry. A run without TIMES has everything else. check_model.sh runs both.
 *
 * Mutations, as -DNAME to spin. The safety run must catch these:
 *   M_GIVES_UP           after an unknown answer to Commit, the proxy aborts without asking for the outcome
 *   M_REFUSAL_IS_FINAL   the proxy takes the refusal of a repeated Commit for "aborted"
 *   M_ABSENCE            a shard answers "aborted" without storing it
 *   M_EXPIRES            the outcome expires while a shard is in doubt
 *   M_OUTCOME_STAYS      the outcome does not move with P
 *   M_EARLY_ANSWER       the client is answered before Resolve
 *   M_WRITE_PASSES       a plain write passes a lock
 *   M_FENCE_PASSES       F does not wait for a lock
 * The run with TIMES must catch these:
 *   M_EARLY_COMMIT_TIME  C may be earlier than the time of Prepare
 *   M_OWN_TIME           Resolve applies the change with the time of its own entry
 *   M_NO_OBSERVE         the shard of Q does not move its clock to C
 *   M_READ_PASSES        a snapshot passes a lock that is older than T
 *   M_VOLATILE_LOCK      a new leader does not have the lock
 *   M_REUSED_TIME        a new leader gives times at which the old one has served reads
 *   M_NO_HANDOVER        the new owner does not take over the time of F
 *   M_READ_AFTER_FENCE   the source serves a snapshot after F
 * The liveness run must catch M_NO_ASK: the shard of Q never asks.
 */
#ifndef NLATE
#define NLATE 2                              /* deliveries of messages that nobody waits for any more */
#endif
#define SKEW 3                               /* of the faster clock */
#define LAST_T 8

#define P 0
#define Q 1
#define NOBODY 2
/* an outcome, or an answer */
#define NONE 0
#define COMMITTED 1
#define ABORTED 2
#define REFUSED 3
#define PREPARED 4

byte owner[2];                               /* by document */
byte fenced = NOBODY;                        /* the document between F and the end of its move */
bit  moved = 0;
byte clock[2], logged[2];                    /* by shard: the leader's clock, and the greatest time that its log has or reserves */

byte lock = 0, lock_at = 0;                  /* the time of Prepare, or 0; the shard that has logged it */
byte outcome = NONE;                         /* the record of the transaction, at the owner of P */
bit  given_up = 0;                           /* the record that a shard in doubt has asked for, at the owner of P */
bit  old = 0;                                /* the transaction began so long ago that shards refuse Prepare and Commit */
byte c = 0;                                  /* C; 0: no commit so far. The change of P has this time */
byte q_time = 0;                             /* of the transaction's change of Q; 0: not applied */
byte w_time = 0;                             /* of the plain write of Q */
bit  w_after = 0;                            /* that write has read the transaction's change */
bit  told_aborted = 0;

/* Messages in the network, each with the shard that it was sent to. They stay there when they are delivered. */
byte late_prepare = NOBODY, late_commit = NOBODY, late_resolve = NONE;
byte prepare_time = 0;                       /* as the proxy has heard it; Commit carries it */
byte nlate = 0;

byte r_time = 0;                             /* T; 0: the snapshot has not read yet */
bit  r_seen = 0;

#define SERVES(shard, document) (owner[document] == (shard) && fenced != (document))
#define LOCKED (lock != 0 && lock_at == owner[Q])

#ifdef TIMES
inline observe(shard, time) { if :: clock[shard] < time -> clock[shard] = time :: else fi }
inline log_entry(shard) { clock[shard]++; if :: logged[shard] < clock[shard] -> logged[shard] = clock[shard] :: else fi }
#define UNRELIABLE false
#else
/* All times are 1. */
inline observe(shard, time) { skip }
inline log_entry(shard) { skip }
#define UNRELIABLE true
#endif

inline prepare(shard, answer) {
  if
  :: lock != 0 && lock_at == shard -> answer = PREPARED
  :: else ->
     if
     :: SERVES(shard, Q) && !old && q_time == 0 && w_time == 0 ->
        log_entry(shard); lock = clock[shard]; lock_at = shard; answer = PREPARED
     :: else -> answer = REFUSED
     fi
  fi
}

inline commit(shard, answer) {
  if
  :: SERVES(shard, P) && outcome != NONE -> answer = outcome
  :: SERVES(shard, P) && outcome == NONE && !given_up && !old && c == 0 ->
#ifndef M_EARLY_COMMIT_TIME
     observe(shard, prepare_time);
#endif
     log_entry(shard); c = clock[shard]; outcome = COMMITTED; answer = COMMITTED
  :: else -> answer = REFUSED
  fi
}

/* Goes to the shard that has prepared, whatever it owns. */
inline resolve(decision) {
  if
  :: lock != 0 && decision == COMMITTED ->
#ifndef M_NO_OBSERVE
     observe(lock_at, c);
#endif
     log_entry(lock_at);
     if
     :: lock_at == owner[Q] ->
#ifdef M_OWN_TIME
        q_time = clock[lock_at]
#else
        q_time = c
#endif
     :: else                                 /* into a copy that has moved away */
     fi
  :: else
  fi;
  lock = 0; lock_at = 0
}

/* A proxy asks for the outcome. NONE: it is no longer known. */
inline settle(answer) {
  fenced != P;
  if
  :: outcome == NONE && !old ->
#ifndef M_ABSENCE
     outcome = ABORTED;
#endif
     answer = ABORTED
  :: else -> answer = outcome
  fi
}

inline tell(decision) {
  if
  :: decision == COMMITTED -> assert(c != 0 && q_time != 0)
  :: decision == ABORTED -> told_aborted = 1
  :: else
  fi
}

/* It may stop at each step, which is its death. */
proctype Proxy() {
  byte answer;
  bit in_doubt;
  do
  :: atomic { prepare(owner[Q], answer); prepare_time = lock }; break
  :: atomic { UNRELIABLE && late_prepare == NOBODY -> late_prepare = owner[Q] }
  :: atomic { answer = REFUSED }; break      /* its time is over */
  od;
  if
  :: answer == REFUSED -> answer = ABORTED
  :: else ->
     do
     :: atomic { commit(owner[P], answer) }; break
     :: atomic { UNRELIABLE && !in_doubt -> in_doubt = 1; late_commit = owner[P] }
#ifdef M_GIVES_UP
     :: atomic { in_doubt -> answer = ABORTED }; break
#endif
     :: goto dead
     od;
     if
#ifndef M_REFUSAL_IS_FINAL
     :: answer == REFUSED && in_doubt -> if :: atomic { settle(answer) } :: goto dead fi
     :: answer == REFUSED && !in_doubt -> answer = ABORTED
#else
     :: answer == REFUSED -> answer = ABORTED
#endif
     :: else
     fi
  fi;
#ifdef M_EARLY_ANSWER
  atomic { tell(answer) };
#endif
  if
  :: atomic { answer != NONE -> resolve(answer); tell(answer) }
  :: atomic { UNRELIABLE -> late_resolve = answer; if :: answer == ABORTED -> tell(answer) :: else fi }
  :: skip
  fi;
dead:
  atomic { answer = 0; in_doubt = 0 }
}

/* Gets the client's repeated commit, with the recovery token. */
proctype SecondProxy() {
  byte answer;
  atomic { settle(answer) };
  if
  :: atomic { if :: answer == COMMITTED -> resolve(answer) :: else fi; tell(answer); answer = 0 }
  :: answer = 0
  fi
}

proctype Network() {
  byte answer;
end: do
  :: atomic { nlate < NLATE && late_prepare != NOBODY -> nlate++; prepare(late_prepare, answer); answer = 0 }
  :: atomic { nlate < NLATE && late_commit != NOBODY -> nlate++; commit(late_commit, answer); answer = 0 }
  :: atomic { nlate < NLATE && late_resolve != NONE -> nlate++; resolve(late_resolve) }
  :: atomic { nlate < NLATE -> nlate = NLATE }   /* the rest is lost */
  od
}

/* The shard of Q asks the owner of P, and logs the answer later. */
proctype DoubtWatch() {
  byte answer;
end: do
  :: atomic { lock != 0 && fenced != P ->
       if
       :: outcome == NONE ->
#ifndef M_ABSENCE
          given_up = 1;
#endif
          answer = ABORTED
       :: else -> answer = outcome
       fi };
     atomic { resolve(answer); answer = 0 }
  od
}

/* The owner of P has found an old outcome. It asks the shard that the outcome names, and removes the record later. */
proctype Expiry() {
  atomic { outcome != NONE || given_up -> old = 1 };
#ifndef M_EXPIRES
  outcome != COMMITTED || lock == 0;
#endif
  atomic { fenced != P -> outcome = NONE; given_up = 0 }
}

proctype Move() {
  byte time;
  if
  :: atomic { fenced = P; log_entry(owner[P]); time = clock[owner[P]] }
#ifdef M_FENCE_PASSES
  :: atomic { fenced = Q; log_entry(owner[Q]); time = clock[owner[Q]] }
#else
  :: atomic { !LOCKED -> fenced = Q; log_entry(owner[Q]); time = clock[owner[Q]] }
#endif
  fi;
  atomic {
    if
    :: owner[fenced] = 1 - owner[fenced];
#ifndef M_NO_HANDOVER
       observe(owner[fenced], time);
#endif
       log_entry(owner[fenced]);
#ifdef M_OUTCOME_STAYS
       if :: fenced == P -> outcome = NONE; given_up = 0 :: else fi
#endif
    :: skip                                  /* the attempt ends, and the fence opens */
    fi;
    fenced = NOBODY; moved = 1; time = 0
  }
}

proctype LeaderChange() {
  byte shard;
  atomic {
    if :: shard = 0 :: shard = 1 fi;
    clock[shard] = logged[shard];
#ifdef M_VOLATILE_LOCK
    if :: lock_at == shard -> lock = 0; lock_at = 0 :: else fi;
#endif
    shard = 0
  }
}

proctype PlainWrite() {
  atomic {
#ifdef M_WRITE_PASSES
    fenced != Q;
#else
    fenced != Q && !LOCKED;
#endif
    log_entry(owner[Q]); w_time = clock[owner[Q]]; w_after = (q_time != 0)
  }
}

#ifdef M_READ_AFTER_FENCE
#define READABLE(document) true
#else
#define READABLE(document) (fenced != (document))
#endif

proctype Snapshot() {
  byte shard;
  atomic {
    select(r_time : 1 .. LAST_T);
    if
    :: READABLE(P) -> shard = owner[P]; r_seen = (c != 0 && c <= r_time)
#ifdef M_READ_PASSES
    :: READABLE(Q) ->
#else
    :: READABLE(Q) && !(LOCKED && lock <= r_time) ->
#endif
       shard = owner[Q]; r_seen = (q_time != 0 && q_time <= r_time)
    :: else -> r_time = 0                    /* it waits; other runs read later */
    fi;
    observe(shard, r_time);
#ifndef M_REUSED_TIME
    if :: logged[shard] < r_time -> logged[shard] = r_time :: else fi;
#endif
    shard = 0
  }
}

#define INV_INVENTED (q_time == 0 || c != 0)
#define INV_TORN     (c == 0 || q_time != 0 || LOCKED)
#define INV_ANSWER   (!told_aborted || c == 0)
#define INV_SNAPSHOT (r_time == 0 || r_seen == (c != 0 && c <= r_time))
#define INV_VERSIONS (w_time == 0 || q_time == 0 || (w_after && (UNRELIABLE || w_time > q_time)))

proctype Monitor() {
end: do
  :: atomic { !INV_INVENTED -> assert(false) }  /* Q is changed without a commit */
  :: atomic { !INV_TORN     -> assert(false) }  /* P is changed, and the change of Q is gone */
  :: atomic { !INV_ANSWER   -> assert(false) }  /* a client has heard "aborted" of a committed transaction */
  :: atomic { !INV_SNAPSHOT -> assert(false) }  /* a snapshot has seen something else than the data at its time */
  :: atomic { !INV_VERSIONS -> assert(false) }  /* the plain write is lost, or its time is out of order */
  od
}

/* Under fairness, Spin finds no cycle in a state where all processes are blocked. */
proctype Idle() {
  bit tick;
  do :: timeout -> tick = 1 - tick od
}

init {
  atomic {
    owner[P] = 0; owner[Q] = 1;
#ifdef TIMES
    if :: clock[0] = SKEW :: clock[1] = SKEW :: skip fi;
    run Snapshot(); run LeaderChange();
#else
    clock[0] = 1; clock[1] = 1;
    run SecondProxy(); run Network(); run Expiry();
#endif
#ifdef LIVE
    run Idle();
#else
    run Monitor();
#endif
#ifndef M_NO_ASK
    run DoubtWatch();
#endif
    run Proxy(); run Move(); run PlainWrite()
  }
}

#ifdef LIVE
ltl ends { <> [] (lock == 0 && moved && w_time != 0) }
#endif
