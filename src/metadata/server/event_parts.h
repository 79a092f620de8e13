// Cuts an event with many routes into messages of a bounded size. Merged in order, they are the event again. Pure.
#pragma once

#include <algorithm>
#include <memory>
#include <utility>

#include "metadata/state/watch_hub.h"

namespace terrane::metadata {

inline constexpr int kChunksInAPart = 4096;

class EventParts {
 public:
  EventParts() = default;
  explicit EventParts(SharedEvent event) : event_(std::move(event)) {}

  // Null: there is no further part.
  SharedEvent Next() {
    if (event_ == nullptr) return nullptr;
    const auto part = std::make_shared<v1::WatchEvent>();
    const int end = std::min(event_->chunks_size(), sent_ + kChunksInAPart);
    part->mutable_chunks()->Add(event_->chunks().begin() + sent_, event_->chunks().begin() + end);
    sent_ = end;
    part->set_more(end < event_->chunks_size());
    if (part->more()) return part;
    part->set_revision(event_->revision());
    part->set_snapshot(event_->snapshot());
    part->set_feature_level(event_->feature_level());
    part->set_compatibility(event_->compatibility());
    part->set_cluster(event_->cluster());
    part->set_certificates(event_->certificates());
    *part->mutable_collections() = event_->collections();
    *part->mutable_dropped_collections() = event_->dropped_collections();
    *part->mutable_former_names() = event_->former_names();
    *part->mutable_shards() = event_->shards();
    *part->mutable_removed_shards() = event_->removed_shards();
    *part->mutable_metadata() = event_->metadata();
    if (event_->has_name_changes()) *part->mutable_name_changes() = event_->name_changes();
    if (event_->has_users()) *part->mutable_users() = event_->users();
    if (event_->has_query_blocks()) *part->mutable_query_blocks() = event_->query_blocks();
    if (event_->has_request_settings()) *part->mutable_request_settings() = event_->request_settings();
    event_ = nullptr;
    return part;
  }

 private:
  SharedEvent event_;
  int sent_ = 0;
};

}  // namespace terrane::metadata
