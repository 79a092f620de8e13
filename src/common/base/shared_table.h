// An ordered map from ids to values that is cheap to copy: copies share all that neither has changed since. Pure.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <utility>

#include "absl/container/btree_map.h"

namespace terrane {

// Other threads may read copies while one thread changes the original. That thread must keep its latest copy until it
// has made the next one: otherwise it could change a value in place that another thread has only just let go.
template <typename Id, typename Value>
class SharedTable {
  using Page = absl::btree_map<Id, std::shared_ptr<Value>>;  // never empty
  using Pages = absl::btree_map<uint64_t, std::shared_ptr<Page>>;

 public:
  class Iterator {
   public:
    using PageIterator = typename Pages::const_iterator;
    Iterator(PageIterator page, const Pages& pages) : page_(page), end_(pages.end()) { Enter(); }
    std::pair<Id, const Value&> operator*() const { return {entry_->first, *entry_->second}; }
    void operator++() {
      if (++entry_ != page_->second->cend()) return;
      ++page_;
      Enter();
    }
    bool operator==(const Iterator& other) const {
      return page_ == other.page_ && (page_ == end_ || entry_ == other.entry_);
    }

   private:
    void Enter() {
      if (page_ != end_) entry_ = page_->second->cbegin();
    }
    PageIterator page_;
    PageIterator end_;
    typename Page::const_iterator entry_;
  };

  Iterator begin() const { return {pages_.begin(), pages_}; }
  Iterator end() const { return {pages_.end(), pages_}; }
  bool empty() const { return pages_.empty(); }
  bool contains(Id id) const { return Find(id) != nullptr; }

  // Null: there is none.
  const Value* Find(Id id) const {
    const auto page = pages_.find(PageOf(id));
    if (page == pages_.end()) return nullptr;
    const auto entry = page->second->find(id);
    return entry == page->second->end() ? nullptr : entry->second.get();
  }

  // Adds the value if it is missing. It may be changed until the table is copied. Earlier results of Find may not see that.
  Value& operator[](Id id) { return Unshare(&Unshare(&pages_[PageOf(id)])[id]); }

  void Erase(Id id) {
    Page& page = Unshare(&pages_[PageOf(id)]);
    page.erase(id);
    if (page.empty()) pages_.erase(PageOf(id));
  }

  // Adds the ids of this table whose values `other` does not share.
  void AddUnshared(const SharedTable& other, std::set<Id>* ids) const {
    for (const auto& [number, page] : pages_) {
      const auto theirs = other.pages_.find(number);
      if (theirs != other.pages_.end() && theirs->second == page) continue;
      for (const auto& [id, value] : *page) {
        if (other.Find(id) != value.get()) ids->insert(id);
      }
    }
  }

 private:
  static constexpr uint64_t kIdsOfAPage = 128;
  static uint64_t PageOf(Id id) { return id.value() / kIdsOfAPage; }

  template <typename T>
  static T& Unshare(std::shared_ptr<T>* shared) {
    if (*shared == nullptr) *shared = std::make_shared<T>();
    if (shared->use_count() > 1) *shared = std::make_shared<T>(**shared);
    return **shared;
  }

  Pages pages_;
};

}  // namespace terrane
