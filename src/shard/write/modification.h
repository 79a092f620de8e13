// What a statement does to a document: its filter, update and order in parsed form.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "document/collation.h"
#include "document/filter.h"
#include "document/projection.h"
#include "document/shard_key.h"
#include "document/sort_order.h"
#include "document/update.h"
#include "shard/core.h"
#include "shard/write/document_check.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// The document to insert with the time in place of Timestamp(0, 0), if the route asks for that. nullopt: it stays as it is.
absl::StatusOr<std::optional<std::string>> WithTimestamps(const Core& core, const terrane::v1::Route& route,
                                                          std::string_view bson);

class Modification {
 public:
  // For any statement but an insert. The shard key's pattern comes from the ownership record of any chunk of the copy.
  // kInvalidArgument with BAD_FILTER or BAD_UPDATE.
  static absl::StatusOr<Modification> Parse(const Core& core, const CallState& call, const terrane::v1::Route& route,
                                            const terrane::v1::WriteStatement& statement);

  const document::Filter& filter() const { return filter_; }
  const document::SortOrder& order() const { return order_; }  // without parts: by key
  const document::ShardKeyPattern& pattern() const { return pattern_; }
  bool deletes() const { return kind_ == terrane::v1::WriteStatement::DELETE; }
  // As Filter::Selects. nullopt matches nothing.
  absl::StatusOr<bool> Matches(std::optional<std::string_view> document) const {
    if (!document || matches_everything_) return document.has_value();
    return filter_.Selects(*document);
  }

  // Whether the document has this place in the order. Any document has an empty place.
  bool HasPlace(std::string_view document, std::string_view place) const;

  // Changes a matching document. Sets `document` or `deleted` of the change, or neither if the document stays as it is,
  // and the counts. In a transaction it sets both if a change of one document changes the shard key.
  // kInvalidArgument with BAD_UPDATE, SHARD_KEY_CHANGED or NOT_INDEXABLE.
  absl::Status Change(std::string_view document, std::string_view shard_key, int64_t wall_ms,
                      terrane::v1::Change* change, terrane::v1::RetryRecord* counts) const;
  // Returns the document that an upsert inserts. Its `_id` is generated if filter and update contain none. It must have
  // `shard_key`, if that is given and a change of the key is not allowed. Errors as above.
  absl::StatusOr<std::string> Upsert(std::optional<std::string_view> shard_key, int64_t wall_ms) const;
  // Inserts that document under the encoded `id`. kInvalidArgument: its _id is another one. kAlreadyExists: the id is
  // taken, by a document that does not match. A document with another key than `shard_key` leaves it, as in Change.
  absl::Status Insert(std::string document, std::string_view shard_key, std::string_view id, bool id_is_taken,
                      terrane::v1::Change* change, terrane::v1::RetryRecord* counts) const;

 private:
  absl::Status ParseUpdate(const terrane::v1::WriteStatement& statement);
  absl::Status ParseReturned(const terrane::v1::ReturnedDocument& returned);
  void AllowKeyChange(const Core& core, const CallState& call, CopyId copy);
  absl::StatusOr<std::string> Apply(std::string_view document, std::string_view shard_key, int64_t wall_ms,
                                    std::string* paths) const;
  void FillTimestamps(std::string* bson) const;
  // The fields that a replacement gets from the old document or the filter, if it lacks them.
  std::span<const std::string> KeptPaths() const;
  absl::Status CheckShardKey(std::string_view document, std::string_view shard_key) const;
  // Fails if a replica of an older version could not handle the document. The proxy checks those of inserts.
  absl::Status CheckForReplicas(std::string_view document) const;
  // `before` or `after` is nullopt if there is no such document.
  absl::Status SetAnswer(std::optional<std::string_view> before, std::optional<std::string_view> after,
                         terrane::v1::RetryRecord* counts) const;

  terrane::v1::WriteStatement::Kind kind_ = terrane::v1::WriteStatement::UPDATE;
  document::Filter filter_;
  document::Collation collation_;
  std::optional<document::Filter> plain_filter_;  // without the collation, which hides texts from an upsert
  bool matches_everything_ = true;
  document::SortOrder order_;
  document::Update update_;
  document::ShardKeyPattern pattern_;
  bool may_change_shard_key_ = true;
  bool allows_key_change_ = false;
  // For a change of all matches in a collection that is spread by a field. The proxy changes the keys of its documents one by
  // one. In a transaction it gets all matches, because no retry record tells which ones have come from another key.
  bool defers_key_change_ = false;
  bool defers_all_ = false;
  bool allows_missing_key_ = false;
  bool replaces_exactly_ = false;  // the writer of a closed collection copies documents, so they gain no fields
  bool fills_timestamps_ = false;
  absl::Status knows_version_02_;  // as Proposer::CheckKnows
  document::NextTimestamp next_timestamp_;
  DocumentCheck check_;
  bool returns_ = false;
  bool returns_after_ = false;
  document::Projection projection_;  // of the returned document
  int64_t now_ms_ = 0;
};

}  // namespace terrane::shard
