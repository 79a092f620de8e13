#include "shard/state/rekeyed_page.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "cluster/routing/resume_key.h"
#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "document/shard_key.h"
#include "document/utf8.h"
#include "migration/ownership/convert.h"
#include "shard/jobs/retention.h"
#include "shard/state/carried_retries.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

// A page also ends when so many bytes were read.
constexpr size_t kMostScannedForRekeying = size_t{16} << 20;
constexpr size_t kLongestIdText = 200;

class Rekeyer {
 public:
  Rekeyer(const storage::ReadView* view, const v1::ReadRekeyedRequest* request, document::ShardKeyPattern pattern,
          uint32_t feature_level, v1::RekeyedPage* page)
      : view_(*view), request_(*request), pattern_(std::move(pattern)), feature_level_(feature_level), page_(*page) {}

  absl::Status ReadDocuments() {
    const bool samples = request_.kind() == v1::ReadRekeyedRequest::SAMPLE;
    const auto cursor = view_.Documents(copy(), FromProto(request_.route().range()), /*for_scan=*/true);
    if (const auto from = routing::DecodeResume(request_.resume())) cursor->Seek(from->shard_key, from->id);
    for (int64_t number = 0; cursor->Valid() && !IsFull(); cursor->Next(), ++number) {
      scanned_ += cursor->document().size();
      TERRANE_ASSIGN_OR_RETURN(const std::string key, KeyOf(cursor->document()));
      if (samples && number % std::max<int64_t>(request_.every(), 1) != 0) continue;
      Add(key, cursor->id(), samples ? "" : cursor->document(), "");
    }
    page_.set_done(!cursor->Valid());
    if (cursor->Valid()) page_.set_resume(routing::EncodeResume(cursor->shard_key(), cursor->id()));
    return cursor->status();
  }

  // Leaves out the records whose documents are gone, because their new keys are unknown. Retries find them in the old collection.
  absl::Status ReadRetries() {
    KeyRange range = FromProto(request_.route().range());
    range.min = std::max(range.min, request_.resume());
    const auto cursor = view_.Retries(copy(), range);
    std::pair<std::string, std::string> place;
    std::string key;
    for (; cursor->Valid() && !IsFull(); cursor->Next()) {
      scanned_ += cursor->record().size();
      if (place.first != cursor->shard_key() || place.second != cursor->id()) {
        place = {std::string(cursor->shard_key()), std::string(cursor->id())};
        TERRANE_ASSIGN_OR_RETURN(key, PresentKeyOf(copy(), place.first, place.second));
      }
      if (!key.empty()) Add(key, cursor->id(), "", cursor->record());
    }
    page_.set_done(!cursor->Valid());
    if (cursor->Valid()) page_.set_resume(PlaceOfRetry(*cursor));
    return cursor->status();
  }

  absl::Status ReadChanges() {
    const Position applied = view_.AppliedPosition();
    TERRANE_ASSIGN_OR_RETURN(const auto cursor, view_.Oplog(Position(request_.after() + 1)));
    for (v1::OplogEntry entry; cursor->Valid() && cursor->position() <= applied; cursor->Next()) {
      if (IsFull()) {
        page_.set_reached(cursor->position().value() - 1);
        return absl::OkStatus();
      }
      const std::string_view bytes = cursor->entry();
      scanned_ += bytes.size();
      if (!entry.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())))
        return DataLoss("oplog entry ", cursor->position().value(), " cannot be read");
      int first = 0;
      TERRANE_RETURN_IF_ERROR(AddChanges(entry, entry, &first));
      for (const v1::WriteEntry& part : entry.parts()) TERRANE_RETURN_IF_ERROR(AddChanges(entry, part, &first));
    }
    page_.set_reached(std::max(applied.value(), request_.after()));
    page_.set_done(true);
    return cursor->status();
  }

 private:
  // What a part has done to a document. Of the two halves of a key change, it is the deletion.
  struct Written {
    const v1::Change* change = nullptr;
    std::string_view left_key;
  };

  CopyId copy() const { return CopyId(request_.route().copy_id()); }
  bool IsFull() const { return bytes_ > request_.most_bytes() || scanned_ >= kMostScannedForRekeying; }

  absl::StatusOr<std::string> KeyOf(std::string_view document) const {
    absl::StatusOr<std::string> key =
        request_.allow_missing_key() ? pattern_.EncodeWithNulls(document) : pattern_.EncodeFromDocument(document);
    if (key.ok()) return key;
    return InvalidArgument("the document ", IdText(document), " cannot have the new key: ", MessageOf(key.status()));
  }

  // Empty: there is no such document.
  absl::StatusOr<std::string> PresentKeyOf(CopyId copy, std::string_view shard_key, std::string_view id) {
    TERRANE_ASSIGN_OR_RETURN(const std::optional<std::string> document, view_.GetDocument(copy, shard_key, id));
    if (!document) return "";
    scanned_ += document->size();
    return KeyOf(*document);
  }

  v1::Change* Add(std::string_view key, std::string_view id, std::string_view document, std::string_view retry) {
    v1::Change* const change = page_.add_changes();
    change->set_shard_key(key.data(), key.size());
    change->set_id(id.data(), id.size());
    if (!document.empty()) change->set_document(document.data(), document.size());
    if (!retry.empty()) change->set_retry(retry.data(), retry.size());
    // A write of many documents begins again in the new collection, which lacks the records under former keys.
    if (v1::RetryRecord record;
        record.ParseFromString(change->retry()) && (record.carried() || record.follows() != 0)) {
      record.clear_carried();
      record.clear_follows();
      change->set_retry(record.SerializeAsString());
    }
    bytes_ += static_cast<int64_t>(key.size() + id.size() + document.size() + retry.size());
    return change;
  }

  // `first`: the number of the part's first note; afterwards that of the next part.
  template <typename Part>
  absl::Status AddChanges(const v1::OplogEntry& entry, const Part& part, int* first) {
    int note = std::exchange(*first, *first + part.changes_size());
    if (part.collection_id() != request_.route().collection_id()) return absl::OkStatus();
    Written last;
    for (const v1::Change& change : part.changes()) {
      // The new chunks remove their expired records themselves.
      if (change.retry_removed()) return absl::OkStatus();
      if (note >= entry.notes_size()) return absl::OutOfRangeError("a change in the oplog has no note");
      const std::string& left_key = entry.notes(note++).left_key();
      TERRANE_RETURN_IF_ERROR(AddChange(CopyId(part.copy_id()), change, left_key));
      if (!change.deleted() && change.document().empty()) {
        TERRANE_RETURN_IF_ERROR(AddOutcomeOfWrite(change, last));
      } else if (last.change == nullptr || !last.change->deleted()) {
        last = {&change, left_key};
      }
    }
    return absl::OkStatus();
  }

  // A single write that has run as a transaction has its outcome under the old key, where no repetition will look after the
  // switch. So it becomes an ordinary record, at the new place of the document that the write has found.
  absl::Status AddOutcomeOfWrite(const v1::Change& outcome, const Written& written) {
    v1::RetryRecord record;
    if (written.change == nullptr || !record.ParseFromString(outcome.retry()) || !record.of_key_change() ||
        record.decision() != v1::RetryRecord::COMMITTED)
      return absl::OkStatus();
    record.clear_of_key_change();
    record.clear_decision();
    record.clear_prepared();
    std::string key(written.left_key);
    if (key.empty() && !written.change->deleted()) {
      TERRANE_ASSIGN_OR_RETURN(key, KeyOf(written.change->document()));
    }
    if (!key.empty()) Add(key, written.change->id(), "", record.SerializeAsString());
    return absl::OkStatus();
  }

  absl::Status AddChange(CopyId copy, const v1::Change& change, const std::string& left_key) {
    if (!left_key.empty()) {
      // From that level on, retries find the records of deletions in the old collection.
      const bool has_record = change.deleted() && feature_level_ < kVersion03Level;
      v1::Change& deletion = *Add(left_key, change.id(), "", has_record ? change.retry() : "");
      deletion.set_deleted(true);
      deletion.set_old_key(change.shard_key());
      bytes_ += std::ssize(change.shard_key());
    }
    if (change.deleted()) return absl::OkStatus();
    TERRANE_ASSIGN_OR_RETURN(const std::string key, change.document().empty()
                                                        ? PresentKeyOf(copy, change.shard_key(), change.id())
                                                        : KeyOf(change.document()));
    if (key.empty()) return absl::OkStatus();
    Add(key, change.id(), change.document(), change.retry());
    if (left_key.empty()) return absl::OkStatus();
    absl::StatusOr<std::vector<v1::RetryRecord>> records = CarriedRetries(view_, copy, change, feature_level_);
    if (!records.ok()) return Annotate(records.status(), IdText(change.document()));
    for (v1::RetryRecord& record : *records) {
      Add(key, change.id(), "", record.SerializeAsString());
      if (record.has_answer() || record.answer_dropped()) continue;  // no updateMany counts it
      record.set_left_behind(true);
      Add(left_key, change.id(), "", record.SerializeAsString());
    }
    return absl::OkStatus();
  }

  const storage::ReadView& view_;
  const v1::ReadRekeyedRequest& request_;
  const document::ShardKeyPattern pattern_;
  const uint32_t feature_level_;
  v1::RekeyedPage& page_;
  int64_t bytes_ = 0;  // of the page
  size_t scanned_ = 0;
};

}  // namespace

absl::Status ReadRekeyedPage(const storage::ReadView& view, const v1::ReadRekeyedRequest& request,
                             uint32_t feature_level, v1::RekeyedPage* page) {
  if (view.AppliedPosition().value() < request.min_position()) return Unavailable("this replica lags behind");
  TERRANE_ASSIGN_OR_RETURN(document::ShardKeyPattern pattern, document::ShardKeyPattern::Parse(request.new_key()));
  Rekeyer rekeyer(&view, &request, std::move(pattern), feature_level, page);
  if (request.kind() == v1::ReadRekeyedRequest::CHANGES) return rekeyer.ReadChanges();
  return request.kind() == v1::ReadRekeyedRequest::RETRIES ? rekeyer.ReadRetries() : rekeyer.ReadDocuments();
}

std::string IdText(std::string_view document) {
  const std::optional<document::ValueView> id = document::FindDirect(document, "_id");
  std::string text =
      document::ToRelaxedJson(document::Builder().Append("_id", id.value_or(document::ValueView())).Finish());
  if (text.size() <= kLongestIdText) return text;
  return StrCat(document::Utf8Prefix(text, kLongestIdText), "...");
}

}  // namespace terrane::shard
