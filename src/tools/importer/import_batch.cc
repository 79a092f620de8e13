#include "tools/importer/import_batch.h"

#include <algorithm>
#include <atomic>
#include <map>
#include <set>
#include <thread>
#include <unordered_map>

#include "common/base/mutex.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/collation.h"
#include "document/extended_json.h"
#include "document/object_id.h"
#include "document/validate.h"

namespace terrane::tools {
namespace {

using Item = ImportBatch::Item;

constexpr size_t kReplacedAtOnce = 16;

std::string TextToKeep(std::string_view text, const formats::DocumentPlace& place) {
  if (place.line > 0) return std::string(text);
  return document::ValidateStructure(text).ok() ? document::ToCanonicalJson(text) : "";
}

std::string WithObjectId(std::string_view object_id, std::string_view document) {
  document::Builder builder;
  builder.Append("_id", document::Value::ObjectId(object_id));
  for (const document::Field& field : document::Fields(document)) builder.AppendElement(field.element);
  return builder.Finish();
}

class BatchWriter {
 public:
  BatchWriter(client::Client& client, const formats::DocumentReader& reader, const ImportOptions& options,
              const ImportBatch& batch)
      : client_(client), reader_(reader), options_(options), batch_(batch) {}

  absl::StatusOr<ImportBatchResult> Run(KeyOrder& order) {
    documents_.reserve(batch_.items.size());
    sent_.reserve(batch_.items.size());
    for (const Item& item : batch_.items) Convert(item);
    std::set<std::string> keys;
    std::optional<KeyOrder::Turn> turn;
    if (options_.mode == ImportMode::kUpsert) {
      keys = KeepLastOfEachKey();
      turn.emplace(order, batch_.sequence, keys);
    }
    if (!documents_.empty()) TERRANE_RETURN_IF_ERROR(Insert());
    return Finish();
  }

 private:
  // Describes a document that is sent.
  struct Sent {
    const Item* item;
    bool has_own_id;
    std::string conflict;  // the error of its insert, if its key or a unique value exists
  };

  void Convert(const Item& item) {
    absl::StatusOr<std::string> bson =
        item.refused.ok() ? reader_.ToBson(batch_.TextOf(item), item.place) : absl::StatusOr<std::string>(item.refused);
    if (!bson.ok()) {
      refused_[item.place.number] = std::string(MessageOf(bson.status()));
      return;
    }
    const bool has_own_id = document::FindDirect(*bson, "_id").has_value();
    if (!has_own_id) *bson = WithObjectId(options_.point.ObjectIdOf(item.place.number), *bson);
    counts_.bytes += static_cast<int64_t>(bson->size());
    documents_.push_back(*std::move(bson));
    sent_.push_back({&item, has_own_id});
  }

  // Keeps only the last one of several documents with the same key. Returns the keys.
  std::set<std::string> KeepLastOfEachKey() {
    std::set<std::string> keys;
    std::vector<bool> keep(documents_.size(), true);
    for (size_t i = documents_.size(); i-- > 0;) {
      const absl::StatusOr<std::string> shard_key = ShardKeyOf(documents_[i]);
      if (!shard_key.ok()) continue;  // the proxy will refuse it
      keep[i] = keys.insert(*shard_key + document::EncodeIdFromDocument(documents_[i]).value_or("")).second;
      counts_.documents += keep[i] ? 0 : 1;
    }
    size_t kept = 0;
    for (size_t i = 0; i < keep.size(); ++i) {
      if (!keep[i]) continue;
      if (kept != i) documents_[kept] = std::move(documents_[i]);
      sent_[kept++] = sent_[i];
    }
    documents_.resize(kept);
    sent_.resize(kept);
    return keys;
  }

  absl::Status Insert() {
    // The _ids are fixed, so a document of an earlier attempt can be recognized without a retry record.
    const bool insert = options_.mode != ImportMode::kUpsert;
    TERRANE_ASSIGN_OR_RETURN(const client::InsertResult result,
                             client_.Insert(options_.collection, documents_,
                                            {.deadline = options_.deadline,
                                             .without_retry_records = insert,
                                             .without_ids = true,
                                             .allow_missing_key = options_.allow_missing_key}));
    counts_.documents += result.inserted;
    const bool earlier_import = options_.resumed || options_.mode != ImportMode::kInsert;
    std::set<std::string> ours;
    if (result.sent_again && !earlier_import) {
      compares_with_itself_ = true;
      ours = Without(result.errors);
    }
    std::vector<size_t> there;
    for (const v1::WriteError& error : result.errors) {
      const auto i = static_cast<size_t>(error.index());
      if (i >= documents_.size()) continue;
      const bool exists = error.code() == static_cast<int>(absl::StatusCode::kAlreadyExists);
      // If the batch has a document twice, only one of them was inserted.
      const bool perhaps_ours = compares_with_itself_ && exists && ours.insert(document::WithId(documents_[i])).second;
      if (exists && (earlier_import || perhaps_ours)) {
        there.push_back(i);
        sent_[i].conflict = error.message();
      } else {
        Refuse(i, error.message());
      }
    }
    return there.empty() ? absl::OkStatus() : Compare(there);
  }

  // The documents that have no error, as they are stored.
  std::set<std::string> Without(const std::vector<v1::WriteError>& errors) const {
    std::set<size_t> failed;
    for (const v1::WriteError& error : errors) failed.insert(static_cast<size_t>(error.index()));
    std::set<std::string> documents;
    for (size_t i = 0; i < documents_.size(); ++i) {
      if (!failed.contains(i)) documents.insert(document::WithId(documents_[i]));
    }
    return documents;
  }

  // Handles documents whose keys exist in the collection. Equal ones count as unchanged; the others replace the stored
  // ones, are left out, or are refused.
  absl::Status Compare(const std::vector<size_t>& there) {
    std::unordered_map<std::string, std::vector<size_t>> own;  // by the document as it would be stored
    for (const size_t i : there) {
      if (sent_[i].has_own_id) {
        own[document::WithId(documents_[i])].push_back(i);
      } else {
        Unchanged();  // its ObjectId comes from this import, which has stored it before
      }
    }
    if (own.empty()) return absl::OkStatus();
    std::vector<std::string> paths = options_.shard_key.paths();
    if (std::find(paths.begin(), paths.end(), "_id") == paths.end()) paths.emplace_back("_id");
    document::Builder filter;
    for (const std::string& path : paths) {
      document::ArrayBuilder values;
      for (const auto& [document, same] : own)
        values.Add(document::FindField(document, path).value_or(document::ValueView()));
      filter.Append(path, document::Builder().Append("$in", values));
    }
    const std::unique_ptr<client::Cursor> cursor =
        client_.Find(options_.collection, {.filter = filter.Finish(), .idle_deadline = options_.deadline});
    std::set<std::string> different;  // keys of stored documents
    while (true) {
      TERRANE_ASSIGN_OR_RETURN(const std::optional<std::string> stored, cursor->Next());
      if (!stored) break;
      const auto found = own.find(*stored);
      if (found == own.end()) {
        different.insert(KeyOf(*stored));
        continue;
      }
      for (size_t i = 0; i < found->second.size(); ++i) Unchanged();
      own.erase(found);
    }
    std::vector<size_t> others;
    for (const auto& [document, same] : own) others.insert(others.end(), same.begin(), same.end());
    if (options_.mode == ImportMode::kUpsert) return Replace(others);
    for (const size_t i : others) {
      if (options_.mode == ImportMode::kInsert) {
        Refuse(i, "another document with this _id is there already");
      } else if (different.contains(KeyOf(documents_[i]))) {
        Unchanged();
      } else {
        Refuse(i, sent_[i].conflict);
      }
    }
    return absl::OkStatus();
  }

  absl::StatusOr<std::string> ShardKeyOf(std::string_view bson) const {
    return options_.allow_missing_key ? options_.shard_key.EncodeWithNulls(bson)
                                      : options_.shard_key.EncodeFromDocument(bson);
  }

  std::string KeyOf(std::string_view bson) const {
    return ShardKeyOf(bson).value_or("") + document::EncodeIdFromDocument(bson).value_or("");
  }

  absl::Status Replace(const std::vector<size_t>& documents) {
    std::atomic<size_t> next = 0;
    struct {
      Mutex mutex;  // the threads also hold it to change counts_ and refused_
      absl::Status failed ABSL_GUARDED_BY(mutex);
    } outcome;
    const auto work = [&] {
      for (size_t at = next++; at < documents.size(); at = next++) {
        const size_t i = documents[at];
        document::Builder filter;
        filter.Append("_id", *document::FindDirect(documents_[i], "_id"));
        for (const std::string& path : options_.shard_key.paths()) {
          if (path != "_id")
            filter.Append(path, document::FindField(documents_[i], path).value_or(document::ValueView()));
        }
        // Keys that are equal only under the collation belong to other documents.
        if (options_.has_collation) filter.Append(document::kCollationOperator, document::Collation().Spec());
        const absl::Status status = client_
                                        .Replace(options_.collection, filter.Finish(), documents_[i], /*upsert=*/true,
                                                 {.deadline = options_.deadline})
                                        .status();
        MutexLock lock(outcome.mutex);
        if (status.ok()) {
          ++counts_.documents;
        } else if (absl::IsInvalidArgument(status) || absl::IsFailedPrecondition(status) ||
                   absl::IsAlreadyExists(status)) {
          Refuse(i, MessageOf(status));
        } else {
          outcome.failed = status;
          next = documents.size();
        }
      }
    };
    std::vector<std::thread> others;
    for (size_t i = 1; i < std::min(kReplacedAtOnce, documents.size()); ++i) others.emplace_back(work);
    work();
    for (std::thread& thread : others) thread.join();
    const MutexLock lock(outcome.mutex);
    return outcome.failed;
  }

  void Unchanged() {
    ++counts_.documents;
    counts_.unchanged += compares_with_itself_ ? 0 : 1;
  }
  void Refuse(size_t i, std::string_view why) {
    counts_.bytes -= static_cast<int64_t>(documents_[i].size());
    refused_[sent_[i].item->place.number] = StrCat(sent_[i].item->place.ToString(), ": ", why);
  }

  ImportBatchResult Finish() {
    counts_.refused = static_cast<int64_t>(refused_.size());
    ImportBatchResult result{.counts = counts_};
    for (const Item& item : batch_.items) {
      const auto why = refused_.find(item.place.number);
      if (why == refused_.end()) continue;
      result.refused.push_back({item.place, std::move(why->second), TextToKeep(batch_.TextOf(item), item.place)});
    }
    return result;
  }

  client::Client& client_;
  const formats::DocumentReader& reader_;
  const ImportOptions& options_;
  const ImportBatch& batch_;
  std::vector<std::string> documents_;  // BSON with an _id
  std::vector<Sent> sent_;              // one for each of documents_
  // An answer was lost, and the batch was sent again. So a stored document that equals one of the batch is its own.
  bool compares_with_itself_ = false;
  ImportProgress counts_;
  std::map<int64_t, std::string> refused_;  // the reasons, by the document's number
};

}  // namespace

absl::StatusOr<ImportBatchResult> WriteBatch(client::Client& client, const formats::DocumentReader& reader,
                                             const ImportOptions& options, const ImportBatch& batch, KeyOrder& order) {
  return BatchWriter(client, reader, options, batch).Run(order);
}

}  // namespace terrane::tools
