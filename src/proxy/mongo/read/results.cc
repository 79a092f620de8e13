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

void Results::Write(proxy::FoundPage page) {
  const MutexLock lock(mutex_);
  if (!error_.ok() || page.documents.empty()) return;
  bytes_ += static_cast<int64_t>(page.documents.bytes());
  memory_.Force(bytes_);
  pages_.push_back({std::make_shared<const PackedStrings>(std::move(page.documents)), 0, page.begins_moment});
}

terrane::Task<> Results::AwaitRoom() {
  co_return co_await Callback([&](frames::Done then) {
    mutex_.lock();
    statement_ = std::move(then);
    WakeAndUnlock();
  });
}

terrane::Task<absl::StatusOr<proxy::Demand>> Results::NextDemand() {
  TERRANE_CO_RETURN_IF_ERROR(co_await Callback([&](frames::Done then) {
    mutex_.lock();
    demand_.reset();
    has_batch_ = true;
    statement_ = std::move(then);
    WakeAndUnlock();
  }));
  const MutexLock lock(mutex_);
  co_return *demand_;
}

void Results::Finish(absl::Status status) {
  mutex_.lock();
  error_.Update(std::move(status));
  std::exchange(running_, nullptr)->End();
  WakeAndUnlock();
}

void Results::WakeAndUnlock() {
  const absl::Status error = error_;
  const bool has_news = !pages_.empty() || has_batch_ || running_ == nullptr;
  const bool has_room = pages_.size() < 2 || (bytes_ < bytes_ahead_ && budget_.used() < budget_.limit() / 4);
  const frames::Done command = !error.ok() || has_news ? std::exchange(command_, nullptr) : nullptr;
  const frames::Done statement = !error.ok() || (demand_ && has_room) ? std::exchange(statement_, nullptr) : nullptr;
  mutex_.unlock();
  if (command) command(absl::OkStatus());
  if (statement) statement(error);
}

absl::StatusOr<Results::Filled> Results::Fill(Batch* batch) {
  const auto full = [batch] { return static_cast<int64_t>(batch->documents.size()) >= batch->most_documents; };
  mutex_.lock();
  while (error_.ok() && !pages_.empty() && !full()) {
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
    pages_.pop_front();
  }
  memory_.Force(bytes_);
  // A full batch waits too, so that the client learns of the end without another request.
  const bool can_leave = std::exchange(has_batch_, false) || !pages_.empty() ||
                         (batch->is_streamed && full() && find.collection().empty());
  const Filled filled = can_leave ? Filled::kFull : running_ == nullptr ? Filled::kEnded : Filled::kWaiting;
  if (filled == Filled::kWaiting && !demand_) demand_ = DemandFor(*batch);
  const absl::Status error = error_;
  WakeAndUnlock();
  return error.ok() ? absl::StatusOr<Filled>(filled) : error;
}

void Results::WhenMore(frames::Done done) {
  mutex_.lock();
  command_ = std::move(done);
  WakeAndUnlock();
}

void Results::Abandon(absl::Status why) {
  mutex_.lock();
  error_.Update(std::move(why));
  call_.MarkCancelled();
  const std::deque<Page> pages = std::exchange(pages_, {});
  bytes_ = 0;
  memory_.Force(0);
  WakeAndUnlock();
}

}  // namespace terrane::mongo
