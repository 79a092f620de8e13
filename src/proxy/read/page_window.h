// Limits how far a search may run ahead of its client: while some pages are being sent, the search waits before it
// requests the next one.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <utility>

namespace terrane::proxy {

// Pages are written one after another, in order. written() may be called on any thread.
class PageWindow : public std::enable_shared_from_this<PageWindow> {
 public:
  using GoOn = std::function<void(bool)>;

  explicit PageWindow(int size) : size_(size) {}

  // Calls write(written), which sends the page without blocking. written(ok) must then be called once, during that call
  // or later. When there is room for another page, calls go_on(true), here or in a later written(). Calls go_on(false)
  // if a page could not be sent. go_on may write the next page, so nothing is touched after it.
  void Write(const std::function<void(GoOn written)>& write, GoOn go_on) {
    {
      std::lock_guard lock(mutex_);
      ++in_flight_;
    }
    write([self = shared_from_this()](bool ok) { self->Written(ok); });
    // Store go_on_ only now. Another thread that found it earlier would send the next page before this one.
    bool ok;
    {
      std::lock_guard lock(mutex_);
      ok = !broken_;
      if (ok && in_flight_ >= size_) {
        go_on_ = std::move(go_on);
        return;
      }
    }
    go_on(ok);
  }

 private:
  void Written(bool ok) {
    GoOn go_on;
    {
      std::lock_guard lock(mutex_);
      --in_flight_;
      broken_ = broken_ || !ok;
      go_on = std::exchange(go_on_, nullptr);
      ok = !broken_;
    }
    if (go_on) go_on(ok);
  }

  const int size_;
  std::mutex mutex_;
  int in_flight_ = 0;  // pages that are being sent
  bool broken_ = false;
  GoOn go_on_;  // of the last page, if in_flight_ == size_
};

}  // namespace terrane::proxy
