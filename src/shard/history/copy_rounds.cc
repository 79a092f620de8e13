#include "shard/history/copy_rounds.h"

#include <algorithm>

#include "net/rpc/status.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

std::optional<uint64_t> CopyRounds::AllAfter() const {
  return state_ == State::kDone ? std::optional(lacks_until_) : std::nullopt;
}

void CopyRounds::Describe(v1::ReadHistoryRequest* request) const {
  request->set_ahead(true);
  request->set_time(has_until_);
  request->set_all_after(has_until_);
  request->set_resume(resume_);
}

void CopyRounds::NoteAnswer(const v1::ReadHistoryRequest& request, const absl::StatusOr<v1::ChunkHistory>& page,
                            uint64_t bytes) {
  // The same page may have been asked for twice.
  if (state_ != State::kDue || request.time() != has_until_ || request.resume() != resume_) return;
  const bool is_after_arrival = request.arrival() != 0;
  if (!page.ok() || !page->has_use()) {
    if (has_arrived_ && !is_after_arrival) return;
    state_ = page.ok() && has_arrived_ ? State::kUnneeded : State::kInterrupted;
    if (rpc::ReasonOf(page.status()) == v1::ErrorDetail::CHUNK_MOVING) state_ = State::kResting;
    ticks_ = 0;
    return;
  }
  const bool is_first_page = resume_.empty();
  if (is_first_page) is_last_ = is_after_arrival;
  // Another replica of the former owner may have made this page.
  round_until_ = std::min(is_first_page ? UINT64_MAX : round_until_, page->complete_until());
  if (page->horizon() > has_until_) lacks_until_ = std::max(lacks_until_, page->horizon());
  bytes_ += bytes;
  resume_ = page->resume();
  if (!resume_.empty()) return;
  has_until_ = std::max(has_until_, round_until_);
  is_close_ = ++rounds_ >= kMostAwaitedRounds || is_first_page;
  // A long round leaves much to the next one.
  state_ = is_last_ ? State::kDone : has_arrived_ || !is_close_ ? State::kDue : State::kResting;
}

void CopyRounds::NoteArrival() {
  has_arrived_ = true;
  state_ = State::kDue;
}

void CopyRounds::Hurry() {
  if (state_ == State::kResting) state_ = State::kDue;
}

void CopyRounds::Tick(bool is_needed) {
  Hurry();
  if (state_ == State::kInterrupted && is_needed && ++ticks_ >= kTicksAfterAnInterruption) state_ = State::kDue;
}

}  // namespace terrane::shard
