/* pieces.pml: the locks of an open transaction, and its commit in pieces. commit.pml has the steps between shards.
 *
 * Modelled: one shard with the documents 0 and 1, each a piece of the commit. Document 0 takes a unique value. Document 1 may
 * have that value and give it up, or a plain write may give it to a third document. The statements lock both documents, and the
 * shard may lose those locks at any time. The proxy may die at any step, and each Prepare may arrive again later. The shard may
 * give up waiting. A plain write changes document 1, a snapshot reads both, and a move fences the chunk.
 *
 * Checked by assertions:
 *   - After a commit each piece is prepared or applied, and without one none is applied.
 *   - A client hears "committed" only when all pieces are applied. A snapshot sees all pieces or none.
 *   - The plain write is not lost, and the commit leaves the unique value with one document.
 * Checked by the ltl formula `ends`, under weak fairness: all locks end, so the plain write and the move get through.
 *
 * Mutations, as -DNAME to spin. The safety run must catch these:
 *   M_TRUSTS_LOCKS    Prepare does not check the documents, because their statements have locked them
 *   M_DECIDES_EARLY   the proxy commits before the last piece is prepared
 *   M_ONE_RESOLVE     the client is answered after the first piece is applied
 *   M_READS_BETWEEN   a snapshot waits only for the first piece
 *   M_FENCES_BETWEEN  so does the fence
 *   M_NO_HOLDERS      the last piece does not check who has the unique value
 * The liveness run must catch M_NO_LEASE: the locks of a dead proxy stay.
 */
#define NONE 0
#define COMMITTED 1
#define ABORTED 2
#define NO_HOLDER 0
#define SECOND 1                             /* document 1 */
#define THIRD 2

bit  is_locked = 0;                          /* by the statements, in the leader's memory */
bit  proxy_ended = 0;
bit  prepared[2], applied[2];
byte outcome = NONE;
byte holder;                                 /* of the unique value, apart from document 0 */
byte noted = NO_HOLDER;                      /* by the Prepare of piece 0 */
bit  written = 0, written_first = 0;         /* the plain write; it came before piece 1 was applied */
bit  fenced = 0;
bit  sent[2];

inline prepare(piece, is_taken) {
  sent[piece] = 1;
  if
  :: prepared[piece] -> is_taken = 1
  :: else ->
     is_taken = !fenced && !applied[piece];
#ifndef M_TRUSTS_LOCKS
     is_taken = is_taken && !(piece == 1 && written);
#endif
     if
     :: piece == 0 && is_taken -> noted = holder
     :: piece == 1 ->
        is_taken = is_taken && prepared[0];
#ifndef M_NO_HOLDERS
        is_taken = is_taken && noted != THIRD
#endif
     :: else
     fi;
     prepared[piece] = is_taken
  fi
}

/* One log entry. A chunk that has left gets no changes. */
inline resolve_first() {
  if
  :: prepared[0] -> prepared[0] = 0; applied[0] = (outcome == COMMITTED && !fenced)
  :: !prepared[0] && prepared[1] ->
     prepared[1] = 0; applied[1] = (outcome == COMMITTED && !fenced);
     if :: applied[1] && holder == SECOND -> holder = NO_HOLDER :: else fi
  :: else
  fi
}

inline decide(decision) { if :: outcome == NONE -> outcome = decision :: else fi }

proctype Proxy() {
  bit is_taken;
  atomic { is_locked = 1 };
  if :: atomic { prepare(0, is_taken) } :: goto dead fi;
#ifndef M_DECIDES_EARLY
  if :: is_taken -> if :: atomic { prepare(1, is_taken) } :: goto dead fi :: else fi;
#endif
  if :: atomic { if :: is_taken -> decide(COMMITTED) :: else -> decide(ABORTED) fi } :: goto dead fi;
  do
  :: atomic { prepared[0] || prepared[1] -> resolve_first() }
#ifdef M_ONE_RESOLVE
     ; assert(outcome != COMMITTED || applied[1])
#endif
  :: atomic { !prepared[0] && !prepared[1] -> assert(outcome != COMMITTED || applied[0] && applied[1]); is_locked = 0 }; break
  :: break
  od;
dead:
  atomic { proxy_ended = 1; is_taken = 0 }
}

proctype LatePrepare() {
  bit is_taken;
  atomic {
    if :: sent[0] -> prepare(0, is_taken) :: sent[1] -> prepare(1, is_taken) :: skip fi;
    is_taken = 0
  }
}

proctype DoubtWatch() {
end: do
  :: atomic { prepared[0] || prepared[1] -> decide(ABORTED) }; atomic { resolve_first() }
  od
}

/* A failover may lose the locks early. Otherwise they end with their lease. */
proctype LockLoss() {
  if :: is_locked = 0 :: skip fi;
#ifndef M_NO_LEASE
  proxy_ended -> is_locked = 0
#endif
}

proctype PlainWrite() {
  atomic { !is_locked && !prepared[1] -> written = 1; written_first = !applied[1] }
}

proctype TakeValue() {
  atomic { if :: !is_locked && !prepared[0] && !applied[0] && holder == NO_HOLDER -> holder = THIRD :: skip fi }
}

#define ANY_PREPARED (prepared[0] || prepared[1])

proctype Snapshot() {
#ifdef M_READS_BETWEEN
  atomic { !prepared[0] -> assert(applied[0] == applied[1]) }
#else
  atomic { !ANY_PREPARED -> assert(applied[0] == applied[1]) }
#endif
}

proctype Move() {
#ifdef M_FENCES_BETWEEN
  atomic { !prepared[0] -> fenced = 1 }
#else
  atomic { !ANY_PREPARED -> fenced = 1 }
#endif
}

#define HAS(piece) (prepared[piece] || applied[piece])

proctype Monitor() {
end: do
  :: atomic { outcome == COMMITTED && !(HAS(0) && HAS(1)) -> assert(false) }      /* a piece is lost */
  :: atomic { outcome != COMMITTED && (applied[0] || applied[1]) -> assert(false) }
  :: atomic { applied[1] && written_first -> assert(false) }                     /* the plain write is lost */
  :: atomic { applied[0] && applied[1] && holder != NO_HOLDER -> assert(false) } /* two documents have the value */
  od
}

/* Under fairness, Spin finds no cycle in a state where all processes are blocked. */
proctype Idle() {
  bit tick;
  do :: timeout -> tick = 1 - tick od
}

init {
  atomic {
    if :: holder = NO_HOLDER :: holder = SECOND fi;
#ifdef LIVE
    run Idle();
#else
    run Monitor();
#endif
    run Proxy(); run LatePrepare(); run DoubtWatch(); run LockLoss(); run PlainWrite(); run TakeValue(); run Snapshot(); run Move()
  }
}

#ifdef LIVE
ltl ends { <> [] (!is_locked && !ANY_PREPARED && written && fenced) }
#endif
