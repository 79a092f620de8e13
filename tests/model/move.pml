/* move.pml: the switch of a move, small enough to be explored completely.
 *
 * Modelled: one chunk with one key (a counter, one client, writes numbered 1..NWRITES with a retry record), a source shard whose
 * leader may change NLEAD times, a target shard, the metadata record (stage, attempt, owner, token), two coordinators that act on
 * what they read earlier (the first may stop anywhere, the second takes over while the first still acts), a commit whose outcome is
 * unknown and which may land late or never, a proxy with a cached route that retries, and clients that send the newest token to the
 * shard that the route does not name. The copy and the tail are abstract: what counts is the value at the fence.
 * Not modelled: several keys, target failover, leases, splits and merges. way_back.pml continues after the commit.
 *
 * Checked: never two owners, no acknowledged write lost, no stale linearizable read, nothing served by the target before the commit,
 * tokens never go back (assertions); every move ends (ltl ends, weak fairness).
 *
 * check_model.sh runs it.
 *
 * Mutations, as -DNAME to spin. Must be caught by the safety run: M_TIMER (the source un-fences by itself), M_EARLY (commit before
 * the drain), M_UNKNOWN (un-fence when the outcome of the commit is unknown), M_ABSENCE (un-fence because no commit is seen),
 * M_NOAPPLYCHECK (state and token not checked at apply), M_NOTERM (a proposal of an older term may still enter the log),
 * M_NOATTEMPT (attempt not checked where the effect happens), M_NOCASATT (the commit compares the stage only),
 * M_READFENCE_VOLATILE (the read fence is not a log entry), M_TOKENPROOF (a prepared target trusts any greater token), M_TOKENBACK
 * (the end of an attempt takes the token back), M_FTOKEN (F does not record the token). By the liveness run: M_NODEAD with M_NOASK
 * (late fence of a dead attempt, source does not ask).
 * Not caught, each of two belts: M_NODEAD alone, M_NOASK alone. M_NOBUMP (the end of an attempt leaves the token) is safe here.
 */
#ifndef NWRITES
#define NWRITES 2
#endif
#ifndef NLEAD
#define NLEAD 1
#endif
#ifndef MAXATT
#define MAXATT 2
#endif
#ifndef NLOSS
#define NLOSS 1
#endif
#ifndef NTIMEOUT
#define NTIMEOUT 1
#endif

#ifdef M_NOAPPLYCHECK
#define APPLY_OK(tok) true
#else
#define APPLY_OK(tok) (s_state == OWN && (tok) == s_tok)
#endif
#ifdef M_NOATTEMPT
#define ATT(c) true
#else
#define ATT(c) (c)
#endif
#ifdef M_NOCASATT
#define CASATT(c) true
#else
#define CASATT(c) (c)
#endif
#ifdef M_NODEAD
#define ALIVE(a) true
#else
#define ALIVE(a) ((a) > s_dead)
#endif
#ifdef M_TOKENPROOF
#define PROOF(tok, mine) (t_state == COMPLETE && (tok) > t_base)
#else
#define PROOF(tok, mine) (t_state == COMPLETE && (mine) && (tok) > t_base)
#endif
#define T_SERVES(tok, mine) ((t_state == TOWN && (tok) == t_tok) || PROOF(tok, mine))

/* source: owner, writes fenced, no longer owner */
#define OWN 0
#define WF 1
#define GONE 2
/* target: no copy, copying and tailing, applied up to the fence of t_att with equal digests, owner */
#define NONE 0
#define PREP 1
#define COMPLETE 2
#define TOWN 3
/* stages of the record */
#define COPYING 0
#define FENCING 1
#define COMMITTED 2
#define ABORTED 3
#define NOFENCE 15

byte m_st = COPYING, m_att = 1, m_tok = 1;   /* the record; the owner is the target iff m_st == COMMITTED */
byte g_tok = 1;                              /* greatest token ever published; only for the check */
byte pc_att = 0;                             /* a commit on its way to the metadata log: 0 or its attempt */

byte s_state = OWN, s_tok = 1, s_fatt = 0, s_dead = 0;
byte s_cnt = 0;                              /* the counter; statement n takes it from n-1 to n, so it is the retry record too */
bit  s_rf = 0;                               /* reads fenced */
byte nlead = 0, nloss = 0;
byte f_cnt[MAXATT + 1] = NOFENCE;            /* the source's oplog, as far as it matters: the counter at F of each attempt */

bit  p_on = 0; byte p_tok = 0, p_n = 0;      /* proposal of the present leader (its key latch is held) */
bit  q_on = 0; byte q_tok = 0, q_n = 0;      /* proposal of an older leader, only with M_NOTERM */

byte t_state = NONE, t_att = 0, t_base = 0, t_tok = 0, t_cnt = 0;

byte resp = 0;                               /* highest statement answered */
byte acked = 0;                              /* highest statement acknowledged to the application */

inline answer(n) { if :: resp < n -> resp = n :: else fi }

/* The source applies a write entry. */
inline s_apply(tok, n) {
  if
  :: APPLY_OK(tok) ->
     assert(t_state != TOWN);                /* two owners */
     s_cnt = n; answer(n)
  :: else                                    /* answered CHUNK_FENCED or STALE_ROUTE, no effect */
  fi
}
inline s_fence(att, tok) {                   /* log entry F */
  if
  :: ATT(ALIVE(att)) && (s_state == OWN || (s_state == WF && s_fatt < att)) ->
     s_state = WF; s_fatt = att; s_rf = 0; f_cnt[att] = s_cnt;
#ifndef M_FTOKEN
     s_tok = tok                             /* F records the token: an older proof cannot open it */
#endif
  :: else
  fi
}
inline s_unfence(att, tok) {                 /* log entry U: also marks the attempt as dead */
  if
  :: s_state == WF && ATT(s_fatt == att) -> s_state = OWN; s_rf = 0; s_fatt = 0; s_tok = tok
  :: else
  fi;
  if :: s_dead < att -> s_dead = att :: else fi
}
inline t_prepare(att) {                      /* the copy is abstracted: a snapshot at the present position */
  if
  :: t_state != TOWN && (t_att < att || ATT(false)) -> t_att = att; t_state = PREP; t_base = s_tok; t_cnt = s_cnt
  :: else
  fi
}
inline t_drop(att) {
  if
  :: t_state != NONE && ATT(t_att == att && t_state != TOWN) -> t_state = NONE; t_cnt = 0; t_base = 0
  :: else
  fi
}
inline end_attempt(att) {                    /* one commit: the attempt ends, the source gets a new token */
  if
  :: m_att == att && m_st == FENCING ->
     if :: att < MAXATT -> m_att++; m_st = COPYING :: else -> m_st = ABORTED fi;
#ifdef M_TOKENBACK
     m_tok--;
#else
#ifndef M_NOBUMP
     m_tok++; g_tok = m_tok;
#endif
#endif
     seen = 1
  :: else
  fi
}

proctype Coordinator(bit mayStop) {
  byte att, st, tok;
  bit seen;
  do
  :: atomic { att = m_att; st = m_st; tok = m_tok };
     if
     :: st == COPYING ->
        atomic { t_prepare(att) };
        atomic { if :: m_st == COPYING && m_att == att -> m_st = FENCING :: else fi }
     :: st == FENCING ->
        atomic { s_fence(att, tok) };
        if
#ifdef M_EARLY
        :: true ->
#else
        :: t_state == COMPLETE && ATT(t_att == att) ->
#endif
           atomic { seen = (s_state == WF && ATT(s_fatt == att)); if :: seen -> s_rf = 1 :: else fi };
           if
           :: seen -> seen = 0; pc_att = att;      /* sent; the answer may never come */
#ifdef M_UNKNOWN
              if :: true :: atomic { s_unfence(att, tok) } fi
#endif
           :: else
           fi
        :: atomic { true -> end_attempt(att); tok = m_tok };   /* deadline */
           if
           :: seen -> seen = 0; if :: atomic { s_unfence(att, tok) } :: true fi   /* the un-fence may never be sent */
           :: else
           fi
        fi
     :: st == ABORTED ->
        atomic { s_unfence(att, tok) };
        atomic { t_drop(att) };
        if
        :: att < MAXATT -> atomic { if :: m_st == ABORTED && m_att == att -> m_att++; m_st = COPYING :: else fi }
        :: else -> break
        fi
     :: st == COMMITTED -> atomic { if :: s_state == WF -> s_state = GONE; s_rf = 0 :: else fi }; break
     fi;
     atomic { att = 0; st = 0; tok = 0 }
  :: mayStop -> break                        /* no longer leader of the metadata service */
  od;
  atomic { att = 0; st = 0; tok = 0; seen = 0 }
}

proctype Metadata() {                        /* the commit that was sent lands now, or never */
end: do
  :: atomic { pc_att != 0 ->
       if
       :: m_st == FENCING && CASATT(m_att == pc_att) -> m_st = COMMITTED; m_tok++; g_tok = m_tok
       :: !(m_st == FENCING && CASATT(m_att == pc_att))
       :: nloss < NLOSS -> nloss++
       fi; pc_att = 0 }
  od
}

proctype SourceApply() {
end: do
  :: atomic { p_on -> p_on = 0; s_apply(p_tok, p_n); p_tok = 0; p_n = 0 }
#ifdef M_NOTERM
  :: atomic { q_on -> q_on = 0; s_apply(q_tok, q_n); q_tok = 0; q_n = 0 }
#endif
  od
}

proctype SourceLeaderChange() {
  do
  :: atomic { nlead < NLEAD -> nlead++;
#ifdef M_READFENCE_VOLATILE
       s_rf = 0;
#endif
       if
       :: p_on ->
#ifdef M_NOTERM
          if :: !q_on -> q_on = 1; q_tok = p_tok; q_n = p_n :: else fi;
#else
          if :: s_apply(p_tok, p_n) :: true fi;   /* in the new leader's log or not; settled before it serves */
#endif
          p_on = 0; p_tok = 0; p_n = 0
       :: else
       fi }
  :: atomic { nlead == NLEAD -> break }
  od
}

proctype SourceAsk() {                       /* a fenced source asks the metadata service and acts on evidence only */
  byte att, st, tok, f;
end: do
  :: atomic { s_state == WF -> f = s_fatt; att = m_att; st = m_st; tok = m_tok };
     if
#ifdef M_TIMER
     :: atomic { true -> s_unfence(f, s_tok) }
#endif
#ifdef M_ABSENCE
     :: st != COMMITTED -> atomic { s_unfence(f, tok) }
#endif
#ifndef M_NOASK
     :: att > f || (att == f && st == ABORTED) -> atomic { s_unfence(f, tok) }
     :: att == f && st == COMMITTED -> atomic { if :: s_state == WF -> s_state = GONE; s_rf = 0 :: else fi }
#endif
     :: else
     fi;
     atomic { att = 0; st = 0; tok = 0; f = 0 }
  od
}

proctype Tail() {                            /* at its own pace: F may be seen long after it was written, even after U */
end: do
  :: atomic { t_state == PREP && f_cnt[t_att] != NOFENCE -> t_cnt = f_cnt[t_att]; t_state = COMPLETE }
#ifdef M_NOATTEMPT
  :: atomic { t_state == PREP && f_cnt[1] != NOFENCE -> t_cnt = f_cnt[1]; t_state = COMPLETE }
#endif
  od
}

/* Its route is the newest one, or an old one that still names the source. */
proctype Proxy() {
  byte n = 1, nto = 0;
  do
  :: n <= NWRITES ->
     if
     :: atomic { m_st == COMMITTED && T_SERVES(m_tok, 1) ->
          assert(s_state != OWN);            /* two owners */
          t_state = TOWN; t_tok = m_tok; if :: t_cnt < n -> t_cnt = n :: else fi; answer(n) }
     :: atomic { s_state == OWN && s_tok <= m_tok && !p_on ->
          if :: s_cnt >= n -> answer(n) :: else -> p_on = 1; p_tok = s_tok; p_n = n fi }
#ifndef M_NOPROOF
     :: atomic { s_state == WF && m_st != COMMITTED && m_tok > s_tok && !p_on ->   /* the published route proves the end of the attempt */
          s_state = OWN; s_rf = 0; s_tok = m_tok; s_fatt = 0;
          if :: s_cnt >= n -> answer(n) :: else -> p_on = 1; p_tok = s_tok; p_n = n fi }
#endif
     :: atomic { resp >= n -> goto answered }
     fi;
     if
     :: resp >= n -> skip
     :: !p_on && resp < n -> skip            /* rejected: again */
     :: nto < NTIMEOUT -> nto++              /* timed out: again, with the same statement number */
     fi;
answered: atomic { if :: resp >= n -> acked = n; n++ :: else fi }
  :: n > NWRITES -> break
  od
}

#define INV_LOST  (m_st == COMMITTED -> (t_state >= COMPLETE && t_cnt >= acked) : s_cnt >= acked)
#define INV_READ  (s_state == GONE || s_rf || s_cnt >= acked)
#define INV_STRAY (m_st == COMMITTED || !T_SERVES(m_tok, 0))
#define INV_TOKEN (m_tok >= g_tok)
#define INV_OWN   (!(t_state == TOWN && s_state == OWN))

proctype Monitor() {
end: do
  :: atomic { !INV_LOST  -> assert(false) }  /* an acknowledged write is gone */
  :: atomic { !INV_READ  -> assert(false) }  /* the source would serve an old value */
  :: atomic { !INV_STRAY -> assert(false) }  /* the target would serve before the commit */
  :: atomic { !INV_OWN   -> assert(false) }  /* two owners */
  :: atomic { !INV_TOKEN -> assert(false) }  /* a token went back */
  od
}

init {
  atomic {
    run Coordinator(1); run Coordinator(0); run Metadata(); run SourceApply(); run SourceLeaderChange(); run SourceAsk();
    run Tail(); run Proxy(); run Monitor()
  }
}

#define ENDED ((m_st == COMMITTED && s_state == GONE && T_SERVES(m_tok, 1)) || (m_st == ABORTED && m_att == MAXATT && s_state == OWN))
#ifdef LIVE
ltl ends { <> [] ENDED }
#endif
