#include "shard/write/change_draft.h"

#include <algorithm>
#include <utility>

namespace terrane::shard {
namespace v1 = terrane::v1;

const ChangeDraft::Version* ChangeDraft::Find(const DocumentPlace& place) const {
  const auto found = versions_.find(place);
  return found == versions_.end() ? nullptr : &found->second;
}

bool ChangeDraft::MayBuildOn(const DocumentPlace& place) const {
  if (options_.ordered || options_.checks_each) return true;
  const Version* const version = Find(place);
  return version == nullptr || (version->entry + 1 == entries_.size() && !last_takes_);
}

bool ChangeDraft::TakesUniqueValue(std::optional<std::string_view> old, std::string_view document) const {
  if (document.empty() || options_.schema == nullptr || !options_.schema->ChecksUnique()) return false;
  const DocumentVersions versions(old, document);
  const auto takes = [&](const CopyIndex& index) { return index.ChecksUnique() && !index.Keeps(versions); };
  return std::ranges::any_of(options_.schema->indexes, takes);
}

std::optional<size_t> ChangeDraft::Add(v1::Change change, std::optional<std::string_view> old) {
  // A transaction also keeps a document that has matched and stays as it is.
  const bool is_kept = options_.checks_each && old && change.document().empty() && !change.deleted();
  const size_t bytes = (is_kept ? old->size() : change.document().size()) + change.retry().size();
  const bool takes = TakesUniqueValue(old, change.document());
  const bool needs_entry = !options_.ordered && (takes || last_takes_ || last_bytes_ + bytes > kMaxEntryBytes);
  if (shares_ && (takes || last_takes_ || needs_entry)) return std::nullopt;
  if (!options_.checks_each) {
    // Indexes see only the result of an entry, so they would accept a value that is freed after it was taken.
    if (options_.ordered && last_takes_ && old && (takes || change.deleted())) return std::nullopt;
    // The later entry could take effect alone.
    if (needs_entry && Find({change.shard_key(), change.id()}) != nullptr) return std::nullopt;
  }
  if (entries_.empty() || needs_entry) {
    entries_.push_back(options_.empty);
    last_bytes_ = 0;
    last_takes_ = false;
  }
  last_takes_ = last_takes_ || takes;
  last_bytes_ += bytes;
  bytes_ += bytes;
  const v1::Change& added = *entries_.back().mutable_write()->add_changes() = std::move(change);
  if (added.deleted() || !added.document().empty()) {
    Version& version = versions_[{added.shard_key(), added.id()}] = {std::nullopt, entries_.size() - 1};
    if (!added.deleted()) version.document = added.document();
  }
  return entries_.size() - 1;
}

}  // namespace terrane::shard
