#include "proxy/transaction/write_set.h"

#include <algorithm>
#include <iterator>

#include "common/base/byte_patch.h"

namespace terrane::proxy {

void WriteSet::Put(CollectionId collection, v1::EvaluatedChange* change) {
  Entry& entry = *documents_.try_emplace({collection, change->shard_key(), change->id()}).first;
  std::vector<Version>& versions = entry.second.versions;
  entry.second.has_new_id = entry.second.has_new_id || change->new_id();
  ++step_;
  if (author_ && change->has_step()) AddWrite(change, &entry.second);
  if (versions.empty()) other_bytes_ += change->shard_key().size() + change->id().size();
  while (!versions.empty() && pinned_.lower_bound(versions.back().step) == pinned_.end()) {
    document_bytes_ -= versions.back().document.size();
    steps_.erase({collection, versions.back().step});
    versions.pop_back();
  }
  document_bytes_ += change->document().size();
  versions.push_back(
      {step_, std::move(*change->mutable_document()), "", {change->locks().begin(), change->locks().end()}});
  steps_.emplace_hint(steps_.end(), std::pair(collection, step_), &entry);
  for (const uint64_t value : change->unique_values()) unique_values_[value] = &entry.first;
}

// The write before it needs its document from now on. That is mostly similar to the new one.
void WriteSet::AddWrite(v1::EvaluatedChange* change, Document* document) {
  v1::WriteStep& step = *change->mutable_step();
  if (begun_update_ && step.kind() == v1::ChangeNote::INSERT) {
    step.MergeFrom(*begun_update_);
    begun_update_.reset();
  }
  size_t bytes = sizeof(v1::WriteStep) + step.paths().size() + step.before().size();
  if (!document->writes.empty()) {
    const std::string& before = document->versions.back().document;
    std::optional<std::string> patch =
        change->document().empty() ? std::nullopt : MakePatch(change->document(), before, before.size() / 2);
    bytes += patch ? patch->size() : before.size();
    patch ? document->writes.back().set_patch(*std::move(patch)) : document->writes.back().set_document(before);
  }
  document->writes.emplace_back(std::move(step)).set_place(static_cast<uint32_t>(step_));
  bytes_of_writes_ += bytes;
  document->bytes_of_writes += bytes;
  most_bytes_of_writes_ = std::max(most_bytes_of_writes_, document->bytes_of_writes);
}

void WriteSet::ForgetWrites() {
  author_.reset();
  for (auto& [key, document] : documents_) {
    document.writes = {};
    document.bytes_of_writes = 0;
  }
  bytes_of_writes_ = most_bytes_of_writes_ = 0;
}

bool WriteSet::SetOrder(CollectionId collection, uint64_t batch, uint32_t time_step, std::vector<OrderedWrite> writes) {
  batch_ = batch;
  const auto is_of_collection = [collection](const Entry& one) { return std::get<0>(one.first) == collection; };
  // The entries of global indexes count at once. One that had another holder would then hide that from lookups too early.
  const auto takes_over_entry = [&](const Entry& one) {
    const std::vector<v1::WriteStep>& steps = one.second.writes;
    return !is_of_collection(one) && !one.second.is_unseen &&
           (steps.size() != 1 || steps[0].kind() != v1::ChangeNote::INSERT);
  };
  if (std::ranges::any_of(documents_, takes_over_entry)) time_step = 0;
  uint32_t number = 0;
  for (OrderedWrite& write : writes) {
    const auto [document, is_new] =
        documents_.try_emplace({collection, std::string(write.shard_key), std::string(write.id)});
    if (is_new) {
      document->second.versions.push_back({0, std::string(write.inserted)});
      document_bytes_ += write.inserted.size();
      other_bytes_ += write.shard_key.size() + write.id.size();
    }
    Version& version = document->second.versions.back();
    if (is_new == write.inserted.empty() || !version.retry.empty()) return false;
    other_bytes_ += write.retry.size();
    version.step = ++step_;
    version.retry = std::move(write.retry);
    version.is_named = write.is_named;
    version.delay = longest_delay_ = number++ * time_step;
    if (write.has_new_id) document->second.has_new_id = true;
  }
  steps_.clear();  // no statement follows
  return std::ranges::count_if(documents_, is_of_collection) == std::ssize(writes);
}

void WriteSet::AddRetry(CollectionId collection, const v1::RetryRecord& record, bool is_first, bool of_many) {
  const std::string bytes = record.SerializeAsString();
  for (const auto& [key, document] : documents_) {
    if (std::get<0>(key) != collection) continue;
    if (!of_many) retries_[key].insert(bytes);
    if (of_many && !first_keys_.contains(key)) AddRetryOfMatch(key, record);
  }
  if (is_first) first_retries_.insert(bytes);
}

bool WriteSet::AddRetryOfMatch(const Key& key, const v1::RetryRecord& record) {
  if (!documents_.contains(key)) return false;
  retries_[key].insert(*first_retries_.insert(record.SerializeAsString()).first);
  if (const auto moved = last_keys_.find(key); moved != last_keys_.end()) {
    // A later page of the statement then neither changes the document again nor counts it.
    v1::RetryRecord carried = record;
    carried.set_carried(true);
    retries_[{std::get<0>(key), moved->second, std::get<2>(key)}].insert(carried.SerializeAsString());
  }
  return true;
}

bool WriteSet::AddUnseen(Key key, std::string document) {
  const auto [added, is_new] = documents_.try_emplace(std::move(key));
  if (!is_new) return false;
  document_bytes_ += document.size();
  other_bytes_ += std::get<1>(added->first).size() + std::get<2>(added->first).size();
  added->second.versions.push_back({++step_, std::move(document)});
  added->second.is_unseen = true;
  steps_.emplace(std::pair(std::get<0>(added->first), step_), &*added);
  return true;
}

void WriteSet::NoteEntries(CollectionId collection, uint64_t revision) {
  uint64_t& least = with_entries_.try_emplace(collection, revision).first->second;
  least = std::min(least, revision);
}

void WriteSet::ForEachDocument(CollectionId collection,
                               const std::function<void(const Key&, std::string_view)>& take) const {
  for (auto next = documents_.lower_bound(KeyView(collection, "", ""));
       next != documents_.end() && std::get<0>(next->first) == collection; ++next) {
    if (const std::string& document = next->second.versions.back().document; !document.empty())
      take(next->first, document);
  }
}

std::optional<std::string> WriteSet::Find(const Key& key) const {
  const auto found = documents_.find(key);
  return found == documents_.end() ? std::nullopt : std::optional(found->second.versions.back().document);
}

void WriteSet::PassOnRetries(CollectionId collection, const v1::EvaluatedChange& change) {
  std::set<std::string>& records = retries_[{collection, change.moved().shard_key(), change.id()}];
  if (auto earlier = retries_.extract({collection, change.shard_key(), change.id()})) records.merge(earlier.mapped());
  for (const std::string& record : change.retries()) other_bytes_ += records.insert(record).second ? record.size() : 0;
}

void WriteSet::NoteKeyChange(CollectionId collection, bool is_one_write, v1::EvaluatedChange* change) {
  const std::string& to = change->moved().shard_key();
  const auto earlier = first_keys_.extract({collection, change->shard_key(), change->id()});
  const std::string first = earlier ? earlier.mapped() : change->shard_key();
  last_keys_.erase({collection, first, change->id()});
  if (first != to) {
    first_keys_[{collection, to, change->id()}] = first;
    last_keys_[{collection, first, change->id()}] = to;
    other_bytes_ += to.size();
  }
  if (!change->has_step()) return;
  v1::WriteStep update = std::exchange(*change->mutable_step(), {});
  change->mutable_step()->set_kind(update.kind());
  if (!is_one_write || update.part_of() == v1::ChangeNote::NOTHING) return;
  change->mutable_step()->set_part_of(update.part_of());
  update.clear_kind();
  begun_update_ = std::move(update);
}

void WriteSet::NoteValidation(CollectionId collection, uint64_t revision) {
  uint64_t& least = validated_.try_emplace(collection, revision).first->second;
  least = std::min(least, revision);
}

bool WriteSet::MayCollide(CollectionId collection, const v1::EvaluatedChange& change) const {
  return std::any_of(change.unique_values().begin(), change.unique_values().end(), [&](uint64_t value) {
    const auto holder = unique_values_.find(value);
    return holder != unique_values_.end() && *holder->second != KeyView(collection, change.shard_key(), change.id());
  });
}

void WriteSet::Describe(const Key& key, const Version& version, v1::Change* change) {
  change->set_shard_key(std::get<1>(key));
  change->set_id(std::get<2>(key));
  version.document.empty() ? change->set_deleted(true) : change->set_document(version.document);
}

WriteSet::Step WriteSet::LastStepOf(CollectionId collection) const {
  const auto next = steps_.upper_bound({collection, kLatest});
  return next != steps_.begin() && std::prev(next)->first.first == collection ? std::prev(next)->first.second : 0;
}

void WriteSet::AddNamed(CollectionId collection, const routing::DocumentNames& names, Step step,
                        v1::ShardEvaluateRequest* request) const {
  std::set<const Key*> added;  // a bulk may name a document many times
  for (const auto& [shard_key, id] : names) {
    const auto named = documents_.find(KeyView(collection, shard_key, id));
    if (named == documents_.end() || !added.insert(&named->first).second) continue;
    const std::vector<Version>& versions = named->second.versions;
    const auto visible =
        std::find_if(versions.rbegin(), versions.rend(), [step](const Version& one) { return one.step <= step; });
    if (visible != versions.rend()) Describe(named->first, *visible, request->add_own());
  }
}

WriteSet::Step WriteSet::AddBetween(CollectionId collection, Step from, Step until,
                                    const std::function<bool(std::string_view)>& is_wanted, TransactionSizes::Size most,
                                    v1::ShardEvaluateRequest* request) const {
  TransactionSizes::Size added;
  for (auto next = steps_.upper_bound({collection, from});
       next != steps_.end() && next->first <= std::pair(collection, until); ++next) {
    const Step step = next->first.second;
    if (added.documents >= most.documents || added.bytes >= most.bytes) return step - 1;
    const auto& [key, document] = *next->second;
    const auto version = std::ranges::lower_bound(document.versions, step, {}, &Version::step);
    const bool is_replaced = version + 1 != document.versions.end() && (version + 1)->step <= until;
    if (is_replaced || (is_wanted && !is_wanted(std::get<1>(key)))) continue;
    Describe(key, *version, request->add_own());
    ++added.documents;
    added.bytes += version->document.size();
  }
  return until;
}

void WriteSet::Clear() {
  unique_values_ = {};
  retries_.clear();
  first_keys_.clear();
  last_keys_.clear();
  begun_update_.reset();
  validated_.clear();
  with_entries_.clear();
  names_.clear();
  steps_.clear();
  documents_.clear();
  document_bytes_ = other_bytes_ = bytes_of_writes_ = most_bytes_of_writes_ = 0;
}

}  // namespace terrane::proxy
