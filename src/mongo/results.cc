#include "mongo/results.h"

#include <utility>

namespace terrane::mongo {
namespace {

constexpr size_t kElementBytes = 10;  // type and name of an element of the batch's array

}  // namespace

Results::Results(Budget* memory, CallCounter* running) : running_(running), budget_(*memory), memory_(memory) {
  running_->Begin();
}

absl::StatusOr<Results::Filled> Results::Fill(Batch* batch) {
  const auto full = [batch] { return static_cast<int64_t>(batch->documents.size()) >= batch->most_documents; };
  std::vector<std::function<void(bool)>> taken;
  std::unique_lock lock(mutex_);
  if (!error_.ok()) return error_;
  while (!pages_.empty() && !full()) {
    Page& page = pages_.front();
    std::string& document = *page.response.mutable_documents(page.next);
    if (!batch->documents.empty() && batch->bytes + document.size() > batch->most_bytes) {
      bytes_ahead_ = static_cast<int64_t>(batch->most_bytes);
      break;
    }
    batch->bytes += document.size() + kElementBytes;
    bytes_ -= static_cast<int64_t>(document.size());
    batch->documents.push_back(std::move(document));
    if (++page.next < page.response.documents_size()) continue;
    if (page.taken) taken.push_back(std::move(page.taken));
    pages_.pop_front();
  }
  memory_.Force(bytes_);
  for (Page& page : pages_) {
    if (page.taken && WantsMore()) taken.push_back(std::exchange(page.taken, nullptr));
  }
  // A full batch waits too, so that the client learns of the end without another request.
  const Filled filled = !pages_.empty() ? Filled::kFull : running_ == nullptr ? Filled::kEnded : Filled::kWaiting;
  lock.unlock();
  for (const auto& then : taken) then(true);
  return filled;
}

void Results::WhenMore(frames::Done done) {
  std::unique_lock lock(mutex_);
  if (pages_.empty() && running_ != nullptr && error_.ok()) {
    waiter_ = std::move(done);
    return;
  }
  lock.unlock();
  done(absl::OkStatus());
}

void Results::Abandon(absl::Status why) {
  std::unique_lock lock(mutex_);
  error_.Update(std::move(why));
  call_.MarkCancelled();
  const std::deque<Page> pages = std::exchange(pages_, {});
  const frames::Done waiter = std::exchange(waiter_, nullptr);
  bytes_ = 0;
  memory_.Force(0);
  lock.unlock();
  for (const Page& page : pages) {
    if (page.taken) page.taken(false);
  }
  if (waiter) waiter(absl::OkStatus());
}

std::optional<std::string> Results::TokenAtLimit() {
  std::lock_guard lock(mutex_);
  return received_ == find.limit() ? std::optional(token_) : std::nullopt;
}

bool Results::Keep(v1::FindResponse* response, const std::function<void(bool)>& taken) {
  if (!error_.ok() || response->documents().empty()) return false;
  for (const std::string& document : response->documents()) bytes_ += static_cast<int64_t>(document.size());
  memory_.Force(bytes_);
  received_ += response->documents_size();
  token_ = response->resume_token();
  pages_.push_back({std::move(*response), taken});
  return true;
}

void Results::WriteThen(v1::FindResponse page, std::function<void(bool)> then) {
  std::unique_lock lock(mutex_);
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

void Results::WriteAndFinish(v1::FindResponse page, absl::Status status) {
  std::unique_lock lock(mutex_);
  if (running_ == nullptr) return;
  error_.Update(std::move(status));
  Keep(&page, nullptr);
  std::exchange(running_, nullptr)->End();
  const frames::Done waiter = std::exchange(waiter_, nullptr);
  lock.unlock();
  if (waiter) waiter(absl::OkStatus());
}

}  // namespace terrane::mongo
