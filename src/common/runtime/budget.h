// A limit for the memory that many users take together.
#pragma once

#include <atomic>
#include <cstdint>

namespace terrane {

// Thread-safe. Must outlive its shares.
class Budget {
 public:
  explicit Budget(int64_t limit) : limit_(limit) {}
  int64_t limit() const { return limit_; }
  int64_t used() const { return used_.load(std::memory_order_relaxed); }

  // What one user has taken. The destructor gives it back. Use it on one thread at a time.
  class Share {
   public:
    // `budget`: null for no limit.
    explicit Share(Budget* budget) : budget_(budget) {}
    ~Share() { Force(0); }
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;

    // False: the budget has no room for the growth, and the share stays as it was.
    [[nodiscard]] bool Resize(int64_t bytes) {
      const int64_t before = bytes_;
      Force(bytes);
      if (budget_ == nullptr || bytes <= before || budget_->used() <= budget_->limit_) return true;
      Force(before);
      return false;
    }
    // Sets the size even if that exceeds the limit.
    void Force(int64_t bytes) {
      if (budget_ != nullptr && bytes != bytes_) budget_->used_.fetch_add(bytes - bytes_, std::memory_order_relaxed);
      bytes_ = bytes;
    }

   private:
    Budget* const budget_;
    int64_t bytes_ = 0;
  };

 private:
  const int64_t limit_;
  std::atomic<int64_t> used_{0};
};

}  // namespace terrane
