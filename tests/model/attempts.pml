/* attempts.pml: two attempts of one write without the shard key change at most one document (docs/internals/keyless-writes.md).
 *
 * Modelled: two shards, and two attempts with up to ROUNDS rounds each. A round asks both shards in any order, and the attempt
 * then writes to either one. A write may miss. A search may arrive once more at any later time, and a write may stay in the
 * network while its attempt begins the next round. Each shard may once forget its memory, as after a failover or a move; a
 * proposed write is then applied or lost.
 *
 * `quiet` stands for the clocks: the shard has known of all searches since the round began, and none was of the other attempt.
 *
 * Mutations, as -DNAME to spin. The safety run must catch these:
 *   M_TRUSTS_NEW_LEADER  a shard that has forgotten its searches says that there were none
 *   M_IGNORES_OTHERS     an attempt writes although the other one has searched during its round
 *   M_NO_TICKET          a shard accepts a write without looking at its ticket
 *   M_NAME_IS_TICKET     a shard only checks that the last search was of the same attempt
 *   M_OVERLOOKS_WRITE    a search does not report a write that is proposed and not applied
 */
#ifndef ROUNDS
#define ROUNDS 2
#endif
#ifdef M_TRUSTS_NEW_LEADER
#define QUIET_AFTER_FORGETTING 1
#else
#define QUIET_AFTER_FORGETTING 0
#endif
#define NOBODY 2
#define NO_ROUND 0
#define AT(attempt, shard) (2 * (attempt) + (shard))

byte searcher[2] = NOBODY;   /* by shard: the attempt of the last search */
byte ticket[2];              /* the round of that search; NO_ROUND: its answer has reached nobody */
bit  proposed[2], recorded[2], has_forgotten[2];
bit  quiet[4], has_asked[4]; /* by attempt and shard */
byte sent[4];                /* the round of a write in the network */
byte changes = 0;

inline note_search(attempt, shard, round) {
  searcher[shard] = attempt;
  ticket[shard] = round;
#ifndef M_IGNORES_OTHERS
  quiet[AT(1 - attempt, shard)] = 0
#endif
}

inline search(shard) {
  note_search(me, shard, round);
  has_asked[AT(me, shard)] = 1;
  has_record = has_record || recorded[shard];
  is_alone = is_alone && quiet[AT(me, shard)];
#ifndef M_OVERLOOKS_WRITE
  is_alone = is_alone && !proposed[shard]
#endif
}

inline arrive(attempt, shard) {
  if
#if defined(M_NO_TICKET)
  :: !proposed[shard] && !recorded[shard] -> proposed[shard] = 1
#elif defined(M_NAME_IS_TICKET)
  :: !proposed[shard] && !recorded[shard] && searcher[shard] == attempt -> proposed[shard] = 1
#else
  :: !proposed[shard] && !recorded[shard] && searcher[shard] == attempt && ticket[shard] == sent[AT(attempt, shard)] ->
     proposed[shard] = 1
#endif
  :: skip   /* it is refused, or its document no longer matches */
  fi;
  sent[AT(attempt, shard)] = NO_ROUND
}

inline apply() {
  proposed[me] = 0;
  recorded[me] = 1;
  changes++;
  assert(changes <= 1)
}

proctype Attempt(bit me) {
  byte round = 0;
  bit is_alone, has_record;
  do
  :: atomic { round < ROUNDS && !has_record -> round++; is_alone = 1; quiet[AT(me, 0)] = 1; quiet[AT(me, 1)] = 1 };
     if
     :: atomic { search(0) }; atomic { search(1) }
     :: atomic { search(1) }; atomic { search(0) }
     fi;
     atomic {
       if
       :: is_alone && !has_record -> sent[AT(me, 0)] = round
       :: is_alone && !has_record -> sent[AT(me, 1)] = round
       :: skip
       fi;
       is_alone = 0
     }
  :: break
  od
}

proctype Shard(bit me) {
end:
  do
  :: atomic { sent[AT(0, me)] != NO_ROUND -> arrive(0, me) }
  :: atomic { sent[AT(1, me)] != NO_ROUND -> arrive(1, me) }
  :: atomic { has_asked[AT(0, me)] -> note_search(0, me, NO_ROUND) }
  :: atomic { has_asked[AT(1, me)] -> note_search(1, me, NO_ROUND) }
  :: atomic { proposed[me] -> apply() }
  :: atomic {
       !has_forgotten[me] ->
       has_forgotten[me] = 1;
       proposed[me] = 0;   /* or it was applied just before */
       searcher[me] = NOBODY;
       ticket[me] = NO_ROUND;
       quiet[AT(0, me)] = QUIET_AFTER_FORGETTING;
       quiet[AT(1, me)] = QUIET_AFTER_FORGETTING
     }
  od
}

init {
  atomic { run Attempt(0); run Attempt(1); run Shard(0); run Shard(1) }
}
