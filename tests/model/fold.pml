/* fold.pml: the moves of a batch or fold fill one copy. The model has only their target, so it holds for any sources.
 * move.pml has the switch of each one.
 *
 * Modelled: the records of three moves, of which an operator may abort any at any time; a shard that logs their steps late; segments
 * that arrive late, also after their move was aborted; the removal of the whole copy when its last record has gone.
 * Not modelled: the turns, which only limit how many moves work at once.
 *
 * Checked: no segment enters a copy that serves, because it would make the copy's indexes begin again (I9); no chunk is committed
 * into a copy that was removed.
 *
 * Mutations, as -DNAME to spin: M_EARLY (a move is verified when it has copied itself), M_LONE_ABORT (an abort before all have copied
 * ends only that move), M_LONE_DROP (the same, but the others wait until the shard has logged it).
 */
#define N 3
#define PLANNED 0
#define COPYING 1
#define CATCHING_UP 2
#define VERIFYING 3
#define COMMITTED 4
#define ABORTING 5
#define ABORTED 6

byte stage[N];
bool all_copied;

/* The shard. */
bool prepared[N], ended[N], has_segment[N], segment_on_its_way[N];
bool serves, removed;

#if defined(M_LONE_ABORT)
#define COPIED(i) (stage[i] >= CATCHING_UP)
#elif defined(M_LONE_DROP)
#define COPIED(i) (stage[i] == CATCHING_UP || stage[i] == ABORTED)
#else
#define COPIED(i) (stage[i] == CATCHING_UP)
#endif
#ifdef M_EARLY
#define MAY_VERIFY true
#else
#define MAY_VERIFY all_copied
#endif

inline follow() {
  all_copied = all_copied || (COPIED(0) && COPIED(1) && COPIED(2))
}

inline abort(i) {
  stage[i] = (stage[i] < COMMITTED -> ABORTING : stage[i])
}

active [N] proctype move() {
  byte me = _pid;
end:
  do
  :: d_step { stage[me] == PLANNED -> stage[me] = COPYING }
  :: d_step { stage[me] != PLANNED && !prepared[me] && !ended[me] -> prepared[me] = true }
  :: d_step { prepared[me] && !has_segment[me] -> segment_on_its_way[me] = true }
  :: d_step {
       segment_on_its_way[me] -> segment_on_its_way[me] = false;
       if
       :: prepared[me] && !has_segment[me] -> assert(!serves); has_segment[me] = true
       :: else
       fi
     }
  :: d_step { stage[me] == COPYING && has_segment[me] -> stage[me] = CATCHING_UP; follow() }
  :: d_step { stage[me] == CATCHING_UP && MAY_VERIFY -> stage[me] = VERIFYING }
  :: d_step { stage[me] == VERIFYING -> assert(!removed); stage[me] = COMMITTED; serves = true }
  :: d_step {
       stage[me] < COMMITTED -> abort(me);
#if !defined(M_LONE_ABORT) && !defined(M_LONE_DROP)
       if
       :: !all_copied -> abort(0); abort(1); abort(2)
       :: else
       fi;
#endif
       follow()
     }
  :: d_step {
       stage[me] == ABORTING -> ended[me] = true;
       removed = removed || (prepared[me] && prepared[0] + prepared[1] + prepared[2] == 1);
       prepared[me] = false; stage[me] = ABORTED; follow()
     }
  od
}
