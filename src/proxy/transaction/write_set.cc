#include "proxy/transaction/write_set.h"

#include <algorithm>

namespace terrane::proxy {

void WriteSet::Put(CollectionId collection, v1::EvaluatedChange* change) {
  auto& [key, versions] = *documents_.try_emplace({collection, change->shard_key(), change->id()}).first;
  if (versions.empty()) bytes_ += change->shard_key().size() + change->id().size();
  while (!versions.empty() && pinned_.lower_bound(versions.back().step) == pinned_.end()) {
    bytes_ -= versions.back().document.size();
    versions.pop_back();
  }
  bytes_ += change->document().size();
  versions.push_back(
      {++step_, std::move(*change->mutable_document()), "", {change->locks().begin(), change->locks().end()}});
  for (const uint64_t value : change->unique_values()) unique_values_[value] = &key;
}

bool WriteSet::SetOrder(CollectionId collection, uint64_t batch, std::vector<OrderedWrite> writes) {
  batch_ = batch;
  for (OrderedWrite& write : writes) {
    const auto [document, is_new] =
        documents_.try_emplace({collection, std::string(write.shard_key), std::string(write.id)});
    if (is_new) {
      document->second.push_back({0, std::string(write.inserted)});
      bytes_ += write.shard_key.size() + write.id.size() + write.inserted.size();
    }
    Version& version = document->second.back();
    if (is_new == write.inserted.empty() || !version.retry.empty()) return false;
    bytes_ += write.retry.size();
    version.step = ++step_;
    version.retry = std::move(write.retry);
  }
  return documents_.size() == writes.size();
}

void WriteSet::PassOnRetries(CollectionId collection, const v1::EvaluatedChange& change) {
  std::set<std::string>& records = retries_[{collection, change.moved().shard_key(), change.id()}];
  if (auto earlier = retries_.extract({collection, change.shard_key(), change.id()})) records.merge(earlier.mapped());
  for (const std::string& record : change.retries()) bytes_ += records.insert(record).second ? record.size() : 0;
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

void WriteSet::AddTo(CollectionId collection, const routing::DocumentNames& names, Step step,
                     v1::ShardEvaluateRequest* request) const {
  const auto add = [&](const auto& document) {
    const auto& [key, versions] = document;
    const auto visible =
        std::find_if(versions.rbegin(), versions.rend(), [step](const Version& one) { return one.step <= step; });
    if (visible != versions.rend()) Describe(key, *visible, request->add_own());
  };
  const auto in_collection = [&](auto document) {
    return document != documents_.end() && std::get<0>(document->first) == collection;
  };
  auto next = documents_.lower_bound(KeyView(collection, "", ""));
  if (!in_collection(next)) return;
  request->set_own_is_partial(!names.empty());
  for (; names.empty() && in_collection(next); ++next) add(*next);
  std::set<const Key*> added;  // a bulk may name a document many times
  for (const auto& [shard_key, id] : names) {
    const auto named = documents_.find(KeyView(collection, shard_key, id));
    if (named != documents_.end() && added.insert(&named->first).second) add(*named);
  }
}

std::optional<WriteSet::Placement> WriteSet::PlacementIn(const routing::ChunkMap& map) const {
  Placement placement;
  for (const auto& [key, versions] : documents_) {
    const auto& [collection, shard_key, id] = key;
    const routing::ChunkRoute* const route = map.Find(collection, shard_key);
    if (route == nullptr || map.FindFrozen(collection) != nullptr) return std::nullopt;
    if (placement.empty() || placement.back().shard != route->shard)
      placement.push_back({route->shard, collection, shard_key});
    ++placement.back().documents;
  }
  return placement;
}

void WriteSet::AddTo(const routing::ChunkMap& map, std::string_view shard,
                     google::protobuf::RepeatedPtrField<v1::WriteEntry>* parts) const {
  parts->Clear();
  const routing::ChunkRoute* last = nullptr;
  v1::WriteEntry* part = nullptr;
  for (const auto& [key, versions] : documents_) {
    const routing::ChunkRoute* const route = map.Find(std::get<0>(key), std::get<1>(key));
    if (route->shard != shard) continue;
    if (std::exchange(last, route) != route) {
      part = parts->Add();
      part->set_collection_id(std::get<0>(key).value());
      part->set_copy_id(route->copy.value());
      part->set_token(route->token.value());
      if (const auto validated = validated_.find(std::get<0>(key)); validated != validated_.end())
        part->set_validated_revision(validated->second);
    }
    v1::Change* const last_version = part->add_changes();
    Describe(key, versions.back(), last_version);
    last_version->set_replaced(replaced_);
    if (batch_ != 0) {
      last_version->set_batch(batch_);
      last_version->set_place(static_cast<uint32_t>(versions.back().step));
      last_version->set_retry(versions.back().retry);
      last_version->set_named(true);
    }
    const auto retries = retries_.find(key);
    if (retries == retries_.end()) continue;
    for (const std::string& record : retries->second) {
      v1::Change& change = *part->add_changes();
      change.set_shard_key(std::get<1>(key));
      change.set_id(std::get<2>(key));
      change.set_retry(record);
    }
  }
}

void WriteSet::AddLocksTo(const routing::ChunkMap& map, std::string_view shard,
                          google::protobuf::RepeatedPtrField<v1::CopyLocks>* locks) const {
  for (const auto& [key, versions] : documents_) {
    const routing::ChunkRoute* const route = map.Find(std::get<0>(key), std::get<1>(key));
    if (route == nullptr || route->shard != shard) continue;
    if (locks->empty() || locks->rbegin()->copy_id() != route->copy.value())
      locks->Add()->set_copy_id(route->copy.value());
    locks->rbegin()->mutable_names()->Add(versions.back().locks.begin(), versions.back().locks.end());
  }
}

void WriteSet::Clear() {
  unique_values_ = {};
  retries_.clear();
  validated_.clear();
  documents_.clear();
  bytes_ = 0;
}

}  // namespace terrane::proxy
