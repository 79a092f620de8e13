// A client with one collection in memory, and text that is read like a file.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/client.h"
#include "common/base/mutex.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/filter.h"
#include "document/object_id.h"
#include "document/value.h"
#include "tools/formats/byte_source.h"

namespace terrane::tools {

class TextSource : public formats::ByteSource {
 public:
  explicit TextSource(std::string text) : text_(std::move(text)) {}
  absl::StatusOr<size_t> Read(char* buffer, size_t size) override {
    size = std::min(size, text_.size() - at_);
    memcpy(buffer, text_.data() + at_, size);
    at_ += size;
    return size;
  }

 private:
  std::string text_;
  size_t at_ = 0;
};

// Inserts, finds and replaces as a cluster does: a statement that is sent again has no second effect, and the _id of a
// document without one follows from its statement. Everything else is refused.
class FakeClient : public client::Client {
 public:
  // From this many documents on every insert fails.
  int64_t fail_at = INT64_MAX;
  // Each insert is done twice, as if the first answer was lost.
  bool loses_answers = false;

  absl::StatusOr<client::InsertResult> Insert(std::string_view, const std::vector<std::string>& documents,
                                              client::CallOptions options) override {
    MutexLock lock(mutex_);
    if (static_cast<int64_t>(stored_.size()) >= fail_at) return NotFound("no collection");
    ++calls_;
    if (!options.without_retry_records) return InsertOnce(documents, options);
    if (loses_answers) InsertOnce(documents, options);
    client::InsertResult result = InsertOnce(documents, options);
    result.sent_again = loses_answers;
    return result;
  }

  std::unique_ptr<client::Cursor> Find(std::string_view, client::FindOptions options) override {
    MutexLock lock(mutex_);
    ++finds_;
    const document::Filter filter = document::Filter::Parse(options.filter).value();
    auto cursor = std::make_unique<FoundDocuments>();
    for (const auto& [id, document] : stored_) {
      if (filter.Matches(document)) cursor->documents.push_back(document);
    }
    return cursor;
  }

  absl::StatusOr<client::UpdateResult> Replace(std::string_view, std::string_view filter, std::string_view replacement,
                                               bool upsert, client::CallOptions) override {
    MutexLock lock(mutex_);
    ++replaced_;
    const std::string id(IdOf(filter));
    const auto [at, inserted] = stored_.insert_or_assign(id, std::string(replacement));
    if (inserted && !upsert) return Internal("replaced a document that was not there");
    return client::UpdateResult{.matched = inserted ? 0 : 1, .modified = inserted ? 0 : 1};
  }

  size_t stored() const {
    const MutexLock lock(mutex_);
    return stored_.size();
  }
  // By the bytes of the _id. The result outlives any lock, so use it only while no call runs.
  const std::map<std::string, std::string>& documents() const ABSL_NO_THREAD_SAFETY_ANALYSIS { return stored_; }
  int calls() const {
    const MutexLock lock(mutex_);
    return calls_;
  }
  int finds() const {
    const MutexLock lock(mutex_);
    return finds_;
  }
  int replaced() const {
    const MutexLock lock(mutex_);
    return replaced_;
  }

  absl::StatusOr<std::optional<std::string>> FindOne(std::string_view, std::string_view, client::CallOptions) override {
    return Refused();
  }
  absl::StatusOr<client::UpdateResult> Update(std::string_view, std::string_view, std::string_view,
                                              UpdateOptions) override {
    return Refused();
  }
  absl::StatusOr<int64_t> Delete(std::string_view, std::string_view, bool, client::CallOptions) override {
    return Refused();
  }
  absl::StatusOr<int64_t> Count(std::string_view, std::string_view, client::CallOptions) override { return Refused(); }
  absl::StatusOr<v1::CreateCollectionResponse> CreateCollection(v1::CreateCollectionRequest,
                                                                client::CallOptions) override {
    return Refused();
  }
  absl::Status DropCollection(std::string_view, client::CallOptions) override { return Refused(); }
  absl::StatusOr<v1::ListCollectionsResponse> ListCollections(client::CallOptions) override { return Refused(); }
  int64_t Retries() const override { return 0; }
  absl::StatusOr<v1::StatusResponse> Status(client::CallOptions) override { return Refused(); }
  absl::StatusOr<v1::ListChunksResponse> ListChunks(std::string_view, client::CallOptions) override {
    return Refused();
  }
  absl::StatusOr<v1::SplitChunkResponse> SplitChunk(v1::SplitChunkRequest, client::CallOptions) override {
    return Refused();
  }
  absl::StatusOr<v1::MoveChunkResponse> MoveChunk(v1::MoveChunkRequest, client::CallOptions) override {
    return Refused();
  }
  absl::StatusOr<v1::ListMigrationsResponse> ListMigrations(bool, client::CallOptions) override { return Refused(); }
  absl::StatusOr<v1::ShowMigrationResponse> ShowMigration(uint64_t, client::CallOptions) override { return Refused(); }
  absl::StatusOr<v1::AbortMigrationResponse> AbortMigration(uint64_t, client::CallOptions) override {
    return Refused();
  }
  absl::StatusOr<v1::ListShardsResponse> ListShards(client::CallOptions) override { return Refused(); }
  absl::StatusOr<v1::ChangeReplicaResponse> ChangeReplica(const v1::ChangeReplicaRequest&,
                                                          client::CallOptions) override {
    return Refused();
  }
  absl::StatusOr<v1::StepDownResponse> StepDown(const v1::StepDownRequest&, client::CallOptions) override {
    return Refused();
  }
  absl::StatusOr<int64_t> Check(v1::CheckRequest, const std::function<void(const v1::CheckEvent&)>&,
                                client::CallOptions) override {
    return Refused();
  }

 private:
  using Statement = std::pair<std::string, int64_t>;  // session, number

  struct FoundDocuments : client::Cursor {
    std::vector<std::string> documents;
    absl::StatusOr<std::optional<std::string>> Next() override {
      if (documents.empty()) return std::nullopt;
      std::string next = std::move(documents.back());
      documents.pop_back();
      return next;
    }
  };

  client::InsertResult InsertOnce(const std::vector<std::string>& documents, const client::CallOptions& options)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    client::InsertResult result;
    for (size_t i = 0; i < documents.size(); ++i) {
      std::string document = documents[i];
      Statement statement;
      if (options.retry) {
        statement = {options.retry->session(), options.retry->statement() + static_cast<int64_t>(i)};
        if (!document::FindDirect(document, "_id")) document = WithIdOf(statement.second, document);
      }
      document = document::WithId(document);
      const std::string id(IdOf(document));
      if (!options.retry || done_.emplace(statement, id).second) {
        if (!stored_.emplace(id, document).second) {
          v1::WriteError& error = result.errors.emplace_back();
          error.set_index(static_cast<int>(i));
          error.set_code(static_cast<int>(absl::StatusCode::kAlreadyExists));
          error.set_message("_id is there already");
          continue;
        }
      }
      ++result.inserted;
    }
    return result;
  }

  static absl::Status Refused() { return Internal("not part of this test"); }
  static std::string_view IdOf(std::string_view document) { return document::FindDirect(document, "_id")->bytes(); }
  static std::string WithIdOf(int64_t statement, std::string_view document) {
    std::string id = std::to_string(statement);
    id.resize(12, ' ');
    document::Builder builder;
    builder.Append("_id", document::Value::ObjectId(id));
    for (const document::Field& field : document::Fields(document)) builder.AppendElement(field.element);
    return builder.Finish();
  }

  mutable Mutex mutex_;
  std::map<std::string, std::string> stored_ ABSL_GUARDED_BY(mutex_);
  // What shards remember of statements: with the _id.
  std::set<std::pair<Statement, std::string>> done_ ABSL_GUARDED_BY(mutex_);
  int calls_ ABSL_GUARDED_BY(mutex_) = 0;
  int finds_ ABSL_GUARDED_BY(mutex_) = 0;
  int replaced_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace terrane::tools
