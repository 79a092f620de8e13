#include "proxy/mongo/read/results.h"

#include <utility>

namespace terrane::mongo {

Results::Results(Budget* memory, CallCounter* running) : budget_(*memory), running_(running), memory_(memory) {
  running_->Begin();
}

proxy::Demand Results::DemandFor(const Batch& batch) const {
  const proxy::Room room{batch.most_documents - (batch.most_documents != INT64_MAX ? std::ssize(batch.documents) : 0),
                         batch.most_bytes - std::min(batch.most_bytes, batch.bytes), batch.documents.empty()};
  return {room, &budget_, batch.may_be_short, batch.reads_anew};
}

void Results::AskFirstFor(const Batch& batch) {
  const MutexLock lock(mutex_);
  demand_ = DemandFor(batch);
}

std::optional<proxy::Demand> Results::FirstDemand() {
  const MutexLock lock(mutex_);
  return demand_;
}

void Results::EndBatch() {
  MutexLock lock(mutex_);
  demand_.reset();
  has_batch_ = true;
  const frames::Done waiter = std::exchange(waiter_, nullptr);
  lock.unlock();
  if (waiter) waiter(absl::OkStatus());
}

void Results::WhenWanted(Wanted then) {
  MutexLock lock(mutex_);
  if (error_.ok() && !demand_) {
    wanted_ = std::move(then);
    return;
  }
  const std::optional<proxy::Demand> demand = error_.ok() ? demand_ : std::nullopt;
  lock.unlock();
  then(demand);
}

absl::StatusOr<Results::Filled> Results::Fill(Batch* batch) {
  const auto full = [batch] { return static_cast<int64_t>(batch->documents.size()) >= batch->most_documents; };
  std::vector<std::function<void(bool)>> taken;
  MutexLock lock(mutex_);
  if (!error_.ok()) return error_;
  while (!pages_.empty() && !full()) {
    Page& page = pages_.front();
    const std::string_view document = (*page.documents)[page.next];
    if (page.begins_moment && page.next == 0 && !batch->documents.empty() && batch->may_be_short) break;
    if (!batch->documents.empty() && batch->bytes + document.size() > batch->most_bytes) {
      bytes_ahead_ = static_cast<int64_t>(batch->most_bytes);
      break;
    }
    batch->bytes += document.size() + proxy::Room::kBytesBeside;
    batch->documents.push_back(document);
    if (batch->pages.empty() || batch->pages.back() != page.documents) batch->pages.push_back(page.documents);
    if (++page.next < page.documents->size()) continue;
    bytes_ -= static_cast<int64_t>(page.documents->bytes());
    if (page.taken) taken.push_back(std::move(page.taken));
    pages_.pop_front();
  }
  memory_.Force(bytes_);
  for (Page& page : pages_) {
    if (page.taken && WantsMore()) taken.push_back(std::exchange(page.taken, nullptr));
  }
  // A full batch waits too, so that the client learns of the end without another request.
  const bool can_leave = std::exchange(has_batch_, false) || !pages_.empty() ||
                         (batch->is_streamed && full() && find.collection().empty());
  const Filled filled = can_leave ? Filled::kFull : running_ == nullptr ? Filled::kEnded : Filled::kWaiting;
  if (filled == Filled::kWaiting && !demand_) demand_ = DemandFor(*batch);
  const std::optional<proxy::Demand> demand = demand_;
  const Wanted wanted = demand ? std::exchange(wanted_, nullptr) : nullptr;
  lock.unlock();
  for (const auto& then : taken) then(true);
  if (wanted) wanted(demand);
  return filled;
}

void Results::WhenMore(frames::Done done) {
  MutexLock lock(mutex_);
  if (pages_.empty() && !has_batch_ && running_ != nullptr && error_.ok()) {
    waiter_ = std::move(done);
    return;
  }
  lock.unlock();
  done(absl::OkStatus());
}

void Results::Abandon(absl::Status why) {
  MutexLock lock(mutex_);
  error_.Update(std::move(why));
  call_.MarkCancelled();
  const std::deque<Page> pages = std::exchange(pages_, {});
  const frames::Done waiter = std::exchange(waiter_, nullptr);
  const Wanted wanted = std::exchange(wanted_, nullptr);
  bytes_ = 0;
  memory_.Force(0);
  lock.unlock();
  for (const Page& page : pages) {
    if (page.taken) page.taken(false);
  }
  if (wanted) wanted(std::nullopt);
  if (waiter) waiter(absl::OkStatus());
}

bool Results::Keep(proxy::FoundPage* page, const std::function<void(bool)>& taken) {
  if (!error_.ok() || page->documents.empty()) return false;
  bytes_ += static_cast<int64_t>(page->documents.bytes());
  memory_.Force(bytes_);
  pages_.push_back({std::make_shared<const PackedStrings>(std::move(page->documents)), taken, 0, page->begins_moment});
  return true;
}

void Results::WriteThen(proxy::FoundPage page, std::function<void(bool)> then) {
  MutexLock lock(mutex_);
  const bool goes_on = WantsMore();
  if (!Keep(&page, goes_on ? nullptr : then)) {
    const bool wanted = error_.ok();
    lock.unlock();
    return then(wanted);
  }
  const frames::Done waiter = std::exchange(waiter_, nullptr);
  lock.unlock();
  if (waiter) waiter(absl::OkStatus());
  if (goes_on) then(true);
}

void Results::WriteAndFinish(proxy::FoundPage page, absl::Status status) {
  MutexLock lock(mutex_);
  if (running_ == nullptr) return;
  error_.Update(std::move(status));
  Keep(&page, nullptr);
  std::exchange(running_, nullptr)->End();
  const frames::Done waiter = std::exchange(waiter_, nullptr);
  lock.unlock();
  if (waiter) waiter(absl::OkStatus());
}

}  // namespace terrane::mongo
