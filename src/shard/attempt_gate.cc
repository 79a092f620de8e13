#include "shard/attempt_gate.h"

#include <algorithm>
#include <vector>

#include "absl/hash/hash.h"
#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "migration/ownership/convert.h"
#include "net/rpc/status.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

// A request may know of a move's new token before this shard does, or still have an older one.
WriteAttempts::Stay StayOf(const OwnedChunk& chunk, Token token) {
  return absl::HashOf(chunk.copy.value(), std::max(token, chunk.token).value(), chunk.range.min);
}

// After a split, a proxy's route may still span several chunks. False: this shard lacks some of the keys.
bool AddStays(const Ownership& ownership, const v1::Route& route, const KeyRange& keys,
              std::vector<WriteAttempts::Stay>* stays) {
  for (std::string_view from = keys.min;;) {
    const OwnedChunk* const chunk = ownership.At(CopyId(route.copy_id()), from);
    if (chunk == nullptr) return false;
    stays->push_back(StayOf(*chunk, Token(route.token())));
    if (!chunk->range.max || !keys.Contains(*chunk->range.max)) return true;
    from = *chunk->range.max;
  }
}

// A write keeps its ticket until it is prepared. So call this after the search has been noted.
bool MeetsWrite(const Core& core, LatchName statement, const WriteAttempts::Answer& answer) {
  const auto has_statement = [statement](const Prepared& prepared) { return prepared.Locks(statement); };
  return answer.meets_write || core.applier->locks().Find(has_statement) != nullptr;
}

}  // namespace

absl::StatusOr<Term> NoteSearchOfAttempt(const Core& core, const v1::ShardFindFirstRequest& request,
                                         v1::AttemptState* state) {
  TERRANE_ASSIGN_OR_RETURN(const Term term, core.proposer->ServingTerm());
  const auto ownership = core.applier->View();
  std::vector<WriteAttempts::Stay> stays;
  bool has_all = AddStays(*ownership, request.route(), FromProto(request.range()), &stays);
  for (const v1::Route& other : request.others())
    has_all = AddStays(*ownership, other, FromProto(other.range()), &stays) && has_all;

  const LatchName statement = AttemptsLatch(request.retry().session(), request.retry().statement());
  const WriteAttempts::Answer answer =
      core.attempts->Search(statement, request.attempt(), term, stays, core.clock->Now());
  state->set_ticket(answer.ticket);
  // A missing chunk may arrive before the view is taken. Below that level, attempts without tickets still pass.
  if (has_all && core.proposer->Knows(kVersion03Level))
    state->set_alone_us(std::chrono::duration_cast<std::chrono::microseconds>(answer.alone_for).count());
  state->set_meets_write(MeetsWrite(core, statement, answer));
  return term;
}

absl::StatusOr<v1::WriteTickets> TakeOwnTicket(const Core& core, const v1::Route& route, std::string_view session,
                                               const v1::WriteStatement& statement) {
  TERRANE_ASSIGN_OR_RETURN(const Term term, core.proposer->ServingTerm());
  std::vector<WriteAttempts::Stay> stays;
  if (!AddStays(*core.applier->View(), route, FromProto(statement.range()), &stays) ||
      !core.proposer->Knows(kVersion03Level))
    return OtherAttemptInTheWay();
  const LatchName name = AttemptsLatch(session, statement.number());
  const WriteAttempts::Answer answer = core.attempts->Search(name, statement.attempt(), term, stays, core.clock->Now());
  if (MeetsWrite(core, name, answer)) return OtherAttemptInTheWay();
  v1::WriteTickets tickets;
  tickets.mutable_retry()->mutable_session()->assign(session);
  tickets.mutable_retry()->set_statement(statement.number());
  tickets.add_tickets(answer.ticket);
  return tickets;
}

absl::Status OtherAttemptInTheWay() {
  return rpc::WithReason(InvalidArgument("another attempt of the write may still change a document"),
                         v1::ErrorDetail::RECORDS_ELSEWHERE);
}

std::shared_ptr<WriteAttempts::Writing> BeginWriteOfAttempt(const Core& core, const v1::WriteTickets& tickets,
                                                            Term term, CopyId copy, Token token,
                                                            std::string_view shard_key) {
  const auto ownership = core.applier->View();
  const OwnedChunk* const chunk = ownership->At(copy, shard_key);
  if (chunk == nullptr) return nullptr;
  const LatchName statement = AttemptsLatch(tickets.retry().session(), tickets.retry().statement());
  const std::span shown(tickets.tickets().data(), static_cast<size_t>(tickets.tickets_size()));
  return core.attempts->BeginWrite(statement, shown, term, StayOf(*chunk, token));
}

}  // namespace terrane::shard
