#include "storage/copy_references.h"

#include <algorithm>

#include "common/base/status.h"

namespace terrane::storage {

CopyReferences::CopyReferences(std::shared_ptr<CopyReferenceTable> table, size_t stripe, std::span<const CopyId> copies)
    : table_(std::move(table)), stripe_(stripe), copies_(copies.begin(), copies.end()) {}

CopyReferences::CopyReferences(CopyReferences&& other) noexcept
    : table_(std::move(other.table_)),
      stripe_(other.stripe_),
      copies_(std::move(other.copies_)),
      for_retries_(other.for_retries_) {
  other.copies_.clear();
}

CopyReferences& CopyReferences::operator=(CopyReferences&& other) noexcept {
  if (this != &other) {
    Release();
    table_ = std::move(other.table_);
    stripe_ = other.stripe_;
    copies_ = std::move(other.copies_);
    for_retries_ = other.for_retries_;
    other.copies_.clear();
  }
  return *this;
}

CopyReferences::~CopyReferences() {
  Release();
}

void CopyReferences::Release() {
  if (table_ != nullptr && !copies_.empty()) table_->Release(stripe_, copies_);
  copies_.clear();
  table_.reset();
}

CopyReferences CopyReferences::ForRetries() {
  CopyReferences references;
  references.for_retries_ = true;
  return references;
}

bool CopyReferences::Holds(CopyId copy) const {
  return std::find(copies_.begin(), copies_.end(), copy) != copies_.end();
}

absl::StatusOr<CopyReferences> CopyReferenceTable::Take(std::span<const CopyId> copies) {
  const size_t stripe = CoreStripes<Readers>::OfThisCore();
  std::lock_guard lock(stripes_[stripe].mutex);
  Readers& readers = stripes_[stripe].value;
  for (CopyId copy : copies) {
    if (readers.closed.contains(copy)) return NotFound("copy ", copy.value(), " is being dropped");
  }
  for (CopyId copy : copies) ++readers.counts[copy];
  return CopyReferences(shared_from_this(), stripe, copies);
}

void CopyReferenceTable::Release(size_t stripe, std::span<const CopyId> copies) {
  bool freed = false;
  {
    std::lock_guard lock(stripes_[stripe].mutex);
    Readers& readers = stripes_[stripe].value;
    for (CopyId copy : copies) {
      auto it = readers.counts.find(copy);
      if (--it->second > 0) continue;
      readers.counts.erase(it);
      freed = freed || readers.closed.contains(copy);
    }
  }
  if (!freed) return;
  std::lock_guard lock(notify_mutex_);
  if (on_free_) on_free_();
}

void CopyReferenceTable::Close(CopyId copy) {
  stripes_.ChangeAll([copy](size_t, Readers& readers) { readers.closed.insert(copy); });
}

void CopyReferenceTable::Reopen(CopyId copy) {
  stripes_.ChangeAll([copy](size_t, Readers& readers) { readers.closed.erase(copy); });
}

void CopyReferenceTable::ReopenAll() {
  stripes_.ChangeAll([](size_t, Readers& readers) { readers.closed.clear(); });
}

bool CopyReferenceTable::Free(CopyId copy) const {
  bool is_free = true;
  stripes_.ChangeAll([&](size_t, const Readers& readers) { is_free = is_free && !readers.counts.contains(copy); });
  return is_free;
}

void CopyReferenceTable::Detach() {
  std::lock_guard lock(notify_mutex_);
  on_free_ = nullptr;
}

}  // namespace terrane::storage
