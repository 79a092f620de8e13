/* way_back.pml: the reversible window. It begins where move.pml ends: the move from shard A to shard B is committed, and neither
 * shard has heard so.
 *
 * The way back is a move of its own from B to A. Its copy is A's old one, so an old route names that copy too. It switches only on a
 * wish of the operator. A rehearsal takes all steps and then ends its attempt. Closing the window aborts the way back.
 *
 * Modelled: one counter; a proxy that may use any route that was ever published; two coordinators that act on what they read earlier;
 * a commit that may land late or never; the steps of the first move, which may be repeated at any time; shards that ask the metadata
 * service; an operator who wishes, or closes the window, at any time. A replica set is one process here.
 *
 * Checked: never two owners, no acknowledged write lost, no stale read, the owner's copy is never dropped, the standby serves nothing
 * before the commit (assertions); the window ends with one owner and one copy (ltl ends, weak fairness).
 * With -DSTEPS, the verifier prints each kind of step that the record can take. Receipts are checked against that list.
 *
 * Mutations, as -DNAME, which the safety run must catch: M_STANDBY_SERVES (the standby accepts the old route of its copy),
 * M_LATE_RELEASE and M_LATE_OWN (a step of the first move does not check whose record it meets), M_TIMER (the standby is dropped by a
 * timer, not by the record), M_CLEANS (the first move drops the old copy also after a rollback), M_REHEARSAL_STAYS (a rehearsal opens
 * the fence without ending its attempt), M_NO_READ_FENCE, M_EARLY (commit before the standby has reached the fence).
 */
#ifndef NWRITES
#define NWRITES 2
#endif
#define MAXATT 3

/* a shard's record of the chunk */
#define NONE 0
#define OWN 1
#define FENCED 2
#define RELEASED 3
#define STANDBY 4
#define COMPLETE 5
/* stages of the way back; PLANNED: the first move has not yet opened the window */
#define COPYING 0
#define FENCING 1
#define COMMITTED 2
#define ABORTED 3
#define PLANNED 4
#define ROLLBACK 1
#define REHEARSAL 2
#define NOFENCE 15

byte m_st = PLANNED, m_att = 1, m_tok = 2, m_wish = 0;   /* A owned the chunk under token 1 */
byte pc_att = 0;                                         /* a commit on its way to the metadata log */
byte wishes = 0;

/* `att` is 0 while the record belongs to the first move. */
byte a_state = FENCED, a_tok = 1, a_att = 0, a_dead = 0, a_cnt = 0;
byte b_state = COMPLETE, b_tok = 1, b_att = 0, b_dead = 0, b_cnt = 0;
bit b_rf = 0;
byte f_cnt[MAXATT + 1] = NOFENCE;                        /* B's oplog: the counter at F of each attempt */
byte acked = 0;

#ifdef STEPS
byte s_from, s_to, s_att, s_tok;
c_code { char printed[5][5][2][2]; }
inline note(to, datt, dtok) {
  s_from = m_st; s_to = to; s_att = datt; s_tok = dtok;
  c_code {
    static const char* names[] = {"copying", "fencing", "committed", "aborted", "planned"};
    char* seen = &printed[now.s_from][now.s_to][now.s_att][now.s_tok];
    if (!*seen) printf("step %s %s attempt+%d token+%d\n", names[now.s_from], names[now.s_to], now.s_att, now.s_tok);
    *seen = 1;
  };
  s_from = 0; s_to = 0; s_att = 0; s_tok = 0
}
#else
inline note(to, datt, dtok) { skip }
#endif
/* Every change of the record. */
inline step(to, datt, dtok) { note(to, datt, dtok); m_st = to; m_att = m_att + datt; m_tok = m_tok + dtok }

inline close_window() {
  if
  :: m_st == COPYING -> step(ABORTED, 0, 0)
  :: m_st == FENCING -> step(ABORTED, 0, 1)
  :: else
  fi
}
inline end_attempt(att) {
  if
  :: m_st == FENCING && m_att == att ->
     if
     :: att < MAXATT -> step(COPYING, 1, 1); if :: m_wish = 0 :: m_wish == ROLLBACK fi
     :: else -> close_window()
     fi
  :: else
  fi
}

/* ---- steps of the first move ---- */
inline first_own() {
#ifdef M_LATE_OWN
  if :: b_state == COMPLETE || b_state == FENCED -> b_state = OWN; b_rf = 0; if :: b_tok < 2 -> b_tok = 2 :: else fi :: else fi
#else
  if :: b_state == COMPLETE -> b_state = OWN; b_tok = 2 :: else fi
#endif
}
inline first_release() {
#ifdef M_LATE_RELEASE
  if :: a_state != NONE -> a_state = RELEASED :: else fi
#else
  if :: a_state == FENCED -> a_state = RELEASED; a_tok = 2 :: else fi
#endif
}
inline first_drop() {
#ifdef M_CLEANS
  a_state = NONE
#else
  if :: a_state == RELEASED -> a_state = NONE :: else fi
#endif
}

/* ---- steps of the way back ---- */
inline a_prepare() { if :: a_state == RELEASED && a_dead == 0 -> a_state = STANDBY; a_att = 1 :: else fi }
inline b_fence(att, tok) {
  if
  :: att > b_dead && tok >= b_tok && (b_state == OWN || (b_state == FENCED && b_att < att)) ->
     b_state = FENCED; b_att = att; b_rf = 0; b_tok = tok; f_cnt[att] = b_cnt
  :: else
  fi
}
inline a_complete(att, tok) {
  if
  :: att > a_dead && a_state == STANDBY && tok >= a_tok && f_cnt[att] != NOFENCE && a_cnt <= f_cnt[att] ->
#ifndef M_EARLY
     a_cnt = f_cnt[att];
#endif
     a_state = COMPLETE; a_att = att; a_tok = tok
  :: else
  fi
}
inline b_end(att, tok) {
  if :: b_state == FENCED && b_att <= att -> b_state = OWN; b_rf = 0 :: else fi;
  if :: b_state == OWN && b_tok < tok -> b_tok = tok :: else fi;
  if :: b_dead < att -> b_dead = att :: else fi
}
inline a_end(att, abort) {
  if :: a_state == COMPLETE && a_att <= att -> a_state = STANDBY :: else fi;
  if :: a_state == STANDBY && abort -> a_state = NONE :: else fi;
  if :: a_dead < att -> a_dead = att :: else fi
}
inline a_own(tok) { if :: a_state == COMPLETE -> a_state = OWN; a_tok = tok :: else fi }
inline b_release(att) { if :: b_state == FENCED && b_att == att -> b_state = NONE; b_rf = 0 :: else fi }

proctype Coordinator(bit mayStop) {
  byte att, st, tok, wish;
  do
  :: atomic { att = m_att; st = m_st; tok = m_tok; wish = m_wish };
     if
     :: st == PLANNED ->
        atomic { first_own() };
        atomic { first_release() };
        atomic { if :: m_st == PLANNED -> m_st = COPYING :: else fi }
     :: st == COPYING ->
        if
        :: att == 1 -> atomic { a_prepare() }
        :: else -> atomic { b_end(att - 1, tok) }; atomic { a_end(att - 1, 0) }
        fi;
        atomic { if :: m_st == COPYING && m_att == att && m_wish != 0 -> step(FENCING, 0, 0) :: else fi }
     :: st == FENCING ->
        atomic { b_fence(att, tok) };
        atomic { a_complete(att, tok) };
        if
        :: atomic { a_state == COMPLETE && a_att == att && b_state == FENCED && b_att == att ->
#ifndef M_NO_READ_FENCE
             b_rf = 1
#else
             skip
#endif
           };
           if
           :: wish == ROLLBACK -> pc_att = att
#ifdef M_REHEARSAL_STAYS
           :: else -> atomic { b_state = OWN; b_rf = 0 }
#else
           :: else -> atomic { end_attempt(att) }
#endif
           fi
        :: atomic { true -> end_attempt(att) }              /* the deadline */
        fi
     :: st == ABORTED -> atomic { b_end(att, tok) }; atomic { a_end(att, 1) }; atomic { first_drop() }; break
     :: st == COMMITTED ->
        atomic { a_own(tok) };
        atomic { b_release(att) };
#ifdef M_CLEANS
        atomic { first_drop() };
#endif
        break
     fi;
     atomic { att = 0; st = 0; tok = 0; wish = 0 }
  :: mayStop -> break
  od;
  atomic { att = 0; st = 0; tok = 0; wish = 0 }
}

proctype Metadata() {
end: do
  :: atomic { pc_att != 0 ->
       if
       :: m_st == FENCING && m_att == pc_att && m_wish == ROLLBACK -> step(COMMITTED, 0, 1)
       :: true
       fi; pc_att = 0 }
  od
}

/* The window closes at last, unless the chunk has gone back. */
proctype Operator() {
  do
  :: atomic { wishes < 2 && m_st <= FENCING && m_wish != ROLLBACK ->
       wishes++; if :: m_wish = ROLLBACK :: m_wish == 0 -> m_wish = REHEARSAL fi }
  :: atomic { m_st != PLANNED -> close_window() }; break
  od
}

proctype Shards() {
end: do
#ifndef LIVE
  :: atomic { a_state == STANDBY && b_state != NONE && a_cnt < b_cnt -> a_cnt++ }   /* the tail */
  :: atomic { true -> first_own() }                                                   /* late repetitions */
  :: atomic { true -> first_release() }
#endif
  /* A shard in doubt asks the metadata service. */
  :: atomic { b_state == FENCED && (m_att > b_att || m_st == ABORTED) -> b_end(b_att, m_tok) }
  :: atomic { a_state == COMPLETE && m_st == COMMITTED && m_att == a_att -> a_own(m_tok) }
#ifdef M_TIMER
  :: atomic { a_state == STANDBY || a_state == COMPLETE -> a_state = NONE }
#endif
  od
}

/* The gates. A request names a copy and a token; a greater token than the recorded one is a proof. */
#ifdef M_STANDBY_SERVES
#define A_SERVES(tok) ((a_state == OWN && (tok) >= a_tok) || (a_state == COMPLETE && (tok) > a_tok) || a_state == STANDBY)
#else
#define A_SERVES(tok) ((a_state == OWN && (tok) >= a_tok) || ((a_state == COMPLETE || a_state == FENCED) && (tok) > a_tok))
#endif
#define B_SERVES(tok) ((b_state == OWN && (tok) >= b_tok) || ((b_state == COMPLETE || b_state == FENCED) && (tok) > b_tok))
#define A_TOKEN (m_st == COMMITTED -> m_tok : 1)              /* the greatest tokens that routes have for each copy */
#define B_TOKEN (m_st == COMMITTED -> m_tok - 1 : m_tok)

/* A gate that accepts an older route also accepts the newest one for its copy. */
proctype Proxy() {
end: do
  :: atomic { acked < NWRITES && A_SERVES(A_TOKEN) -> a_state = OWN; a_tok = A_TOKEN; a_cnt++; acked++ }
  :: atomic { acked < NWRITES && B_SERVES(B_TOKEN) -> b_state = OWN; b_rf = 0; b_tok = B_TOKEN; b_cnt++; acked++ }
  od
}

#define B_READS (B_SERVES(B_TOKEN) || (b_state == FENCED && !b_rf))
proctype Monitor() {
end: do
  :: atomic { A_SERVES(A_TOKEN) && B_SERVES(B_TOKEN) -> assert(false) }                  /* two owners */
  :: atomic { m_st != COMMITTED && A_SERVES(A_TOKEN) -> assert(false) }                  /* the standby serves */
  :: atomic { m_st == COMMITTED && (!A_SERVES(A_TOKEN) || a_cnt != acked) -> assert(false) }  /* lost at A */
  :: atomic { m_st != COMMITTED && (b_state == NONE || b_cnt != acked) -> assert(false) }     /* lost at B */
  :: atomic { B_READS && b_cnt != acked -> assert(false) }                               /* a stale read */
  od
}

init {
  atomic { run Coordinator(1); run Coordinator(0); run Metadata(); run Operator(); run Shards(); run Proxy(); run Monitor() }
}

#define ENDED ((m_st == COMMITTED && a_state == OWN && b_state == NONE) || (m_st == ABORTED && b_state == OWN && a_state == NONE))
#ifdef LIVE
ltl ends { <> [] ENDED }
#endif
