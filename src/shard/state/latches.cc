#include "shard/state/latches.h"

#include <xxhash.h>

#include <algorithm>
#include <utility>

namespace terrane::shard {
namespace {

enum class Kind : uint64_t { kDocument, kSelection, kStatement };

LatchName Name(Kind kind, CopyId copy, std::string_view first, std::string_view second) {
  const uint64_t hash = XXH3_64bits_withSeed(second.data(), second.size(), XXH3_64bits(first.data(), first.size()));
  return ((hash & ~uint64_t{3}) | static_cast<uint64_t>(kind)) + PartOfCopy(copy);
}

}  // namespace

uint64_t PartOfCopy(CopyId copy) {
  constexpr uint64_t kSpread = 0x9E3779B97F4A7C14;  // leaves the two bits of the kind alone
  return copy.value() * kSpread;
}

LatchName DocumentLatch(CopyId copy, std::string_view shard_key, std::string_view id) {
  return Name(Kind::kDocument, copy, shard_key, id);
}
LatchName IdLatch(CollectionId collection, std::string_view id) {
  return Name(Kind::kDocument, CopyId(0), std::to_string(collection.value()), id);
}
LatchName SelectionLatch(CopyId copy, std::string_view among) {
  return Name(Kind::kSelection, copy, among, "");
}
LatchName StatementLatch(CopyId copy, std::string_view session, int64_t statement) {
  return Name(Kind::kStatement, copy, session,
              std::string_view(reinterpret_cast<const char*>(&statement), sizeof(statement)));
}

Latches::Hold& Latches::Hold::operator=(Hold&& other) noexcept {
  if (this == &other) return *this;
  Release();
  latches_ = std::exchange(other.latches_, nullptr);
  names_ = std::move(other.names_);
  return *this;
}

void Latches::Hold::Release() {
  if (latches_ != nullptr) std::exchange(latches_, nullptr)->Release(names_);
}

bool Latches::Holds(LatchName name) {
  Stripe& stripe = StripeOf(name);
  std::lock_guard lock(stripe.mutex);
  return stripe.held.contains(name);
}

void Latches::Acquire(std::vector<LatchName> names, std::function<void(Hold)> then) {
  if (names.size() > 1) {
    std::sort(names.begin(), names.end());
    names.erase(std::unique(names.begin(), names.end()), names.end());
  }
  auto request = std::make_shared<Request>();
  request->names = std::move(names);
  request->then = std::move(then);
  Advance(request);
}

void Latches::Advance(const std::shared_ptr<Request>& request) {
  while (request->held < request->names.size()) {
    Stripe& stripe = StripeOf(request->names[request->held]);
    std::lock_guard lock(stripe.mutex);
    do {
      auto [found, free] = stripe.held.try_emplace(request->names[request->held]);
      if (!free) {
        if (found->second == nullptr) found->second = std::make_unique<Waiters>();
        found->second->push_back(request);
        if (on_wait_) on_wait_();
        return;
      }
      ++request->held;
    } while (request->held < request->names.size() && &StripeOf(request->names[request->held]) == &stripe);
  }
  request->then(Hold(this, std::move(request->names)));
}

void Latches::Release(const std::vector<LatchName>& names) {
  for (size_t i = 0; i < names.size();) {
    std::shared_ptr<Request> next;
    {
      Stripe& stripe = StripeOf(names[i]);
      std::lock_guard lock(stripe.mutex);
      while (next == nullptr && i < names.size() && &StripeOf(names[i]) == &stripe) {
        const auto found = stripe.held.find(names[i++]);
        if (found->second == nullptr || found->second->empty()) {
          stripe.held.erase(found);
          continue;
        }
        next = std::move(found->second->front());  // gets the latch directly, before any new request
        found->second->pop_front();
      }
    }
    if (next == nullptr) continue;
    ++next->held;
    // If the executor is full or stopping, continue the request on this thread.
    if (!executor_->Post([this, next] { Advance(next); })) AdvanceHere(std::move(next));
  }
}

void Latches::AdvanceHere(std::shared_ptr<Request> request) {
  // The request may end at once, as all do during a stop, and release its latches. That calls this function again, on
  // the same thread. Only the outermost call continues requests, in a loop. Recursion would overflow the stack if many
  // requests wait for the same document.
  using Waiting = std::deque<std::pair<Latches*, std::shared_ptr<Request>>>;
  thread_local Waiting* outermost = nullptr;
  if (outermost != nullptr) {
    outermost->emplace_back(this, std::move(request));
    return;
  }
  Waiting waiting;
  waiting.emplace_back(this, std::move(request));
  outermost = &waiting;
  while (!waiting.empty()) {
    const auto [latches, next] = std::move(waiting.front());
    waiting.pop_front();
    latches->Advance(next);
  }
  outermost = nullptr;
}

size_t Latches::waiting() const {
  size_t count = 0;
  for (const Stripe& stripe : stripes_) {
    std::lock_guard lock(stripe.mutex);
    for (const auto& [name, waiters] : stripe.held) count += waiters == nullptr ? 0 : waiters->size();
  }
  return count;
}

}  // namespace terrane::shard
