// What MongodbSide changes after the switch.
#include <algorithm>

#include "common/base/status.h"
#include "document/schema_specs.h"
#include "tools/cutover/mongodb/mongodb_side.h"

namespace terrane::cutover::mongodb {
namespace {

using document::ArrayBuilder;
using document::Builder;
using KindOfWrite = DocumentWrite::Kind;

constexpr size_t kWritesInATransaction = 500, kBytesInATransaction = 4 << 20;
// A chunk that moves makes a transaction fail.
constexpr int kAttemptsOfATransaction = 3;
// An application that still tries to write holds a document for a moment before MongoDB refuses it.
constexpr int kWriteConflict = 112, kConflictsOfAWrite = 200;

// Each build of MongoDB has its own version of ICU, and refuses another one.
std::string WithoutVersion(std::string_view collation) {
  Builder rest;
  for (const document::Field& field : document::Fields(collation)) {
    if (field.name != "version") rest.AppendElement(field.element);
  }
  return rest.Finish();
}

// MongoDB would put the present time there.
bool HasEmptyTimestamp(const DocumentWrite* write) {
  for (const document::Field& field : document::Fields(write->document)) {
    if (field.value.type() == document::Type::kTimestamp && field.value.AsTimestamp() == 0) return true;
  }
  return false;
}

Builder CommandOf(const Schema& schema, KindOfWrite kind, const std::vector<DocumentWrite*>& writes) {
  ArrayBuilder list;
  for (const DocumentWrite* write : writes) {
    if (kind == KindOfWrite::kInsert) {
      list.AddDocument(write->document);
      continue;
    }
    Builder statement = Builder().Append("q", FilterOf(*write));
    if (schema.collates_shard_key()) statement.Append("collation", Builder().Append("locale", "simple"));
    list.Add(kind == KindOfWrite::kDelete ? statement.Append("limit", 1)
                                          : statement.AppendDocument("u", write->document));
  }
  if (kind == KindOfWrite::kDelete) return Builder().Append("delete", schema.collection()).Append("deletes", list);
  const bool inserts = kind == KindOfWrite::kInsert;
  Builder command = Builder().Append(inserts ? "insert" : "update", schema.collection());
  command.Append(inserts ? "documents" : "updates", list).Append("bypassDocumentValidation", true);
  // Only where it is needed, because servers before 6.0.17 and 7.0.13 do not know it.
  if (std::ranges::any_of(writes, HasEmptyTimestamp)) command.Append("bypassEmptyTsReplacement", true);
  return command;
}

// Stops at the first write that MongoDB refuses, and sets `*refused`. Those before it count as changed.
absl::Status SendWrites(MongoSession& session, const Schema& schema, std::span<DocumentWrite* const> part,
                        bool* refused) {
  for (const KindOfWrite kind : {KindOfWrite::kDelete, KindOfWrite::kReplace, KindOfWrite::kInsert}) {
    std::vector<DocumentWrite*> writes;
    for (DocumentWrite* write : part) {
      if (write->kind == kind && write->refusal.ok() && !write->changed) writes.push_back(write);
    }
    if (writes.empty()) continue;
    const Builder command = CommandOf(schema, kind, writes);
    const absl::StatusOr<std::string> sent =
        session.Command(schema.database(), schema.is_capped() ? ByMajority(command) : command);
    constexpr int kUnknownField = 40415;
    for (DocumentWrite* write : writes) {
      if (tools::MongoCodeOf(sent.status()) != kUnknownField || !HasEmptyTimestamp(write)) continue;
      write->refusal = FailedPrecondition("this version of MongoDB cannot store Timestamp(0, 0)");
      *refused = true;
    }
    TERRANE_RETURN_IF_ERROR(sent.status());
    const std::string& answer = *sent;
    const std::string_view error = DocumentAt(DocumentAt(answer, "writeErrors"), "0");
    const size_t done = error.empty() ? writes.size() : static_cast<size_t>(NumberAt(error, "index"));
    for (size_t i = 0; i < std::min(done, writes.size()); ++i) writes[i]->changed = true;
    if (error.empty()) continue;
    absl::Status status = tools::StatusOfMongoError(kMongodb, error);
    constexpr int kWritesAreBlocked = 371;
    *refused = done < writes.size() && tools::MongoCodeOf(status) != kWritesAreBlocked &&
               (absl::IsAlreadyExists(status) || absl::IsFailedPrecondition(status));
    if (*refused) writes[done]->refusal = status;
    return status;
  }
  return absl::OkStatus();
}

}  // namespace

// A refusal ends the transaction, so the other writes are sent again.
absl::Status MongodbSide::WritePart(const Schema& schema, std::span<DocumentWrite* const> part) {
  for (int failures = 0, conflicts = 0;;) {
    bool refused = false;
    absl::Status status;
    if (schema.is_capped()) {
      status = marker_->AfterCheck([&](MongoSession& session) { return SendWrites(session, schema, part, &refused); });
      if (!refused) return status;
      continue;
    }
    for (DocumentWrite* write : part) write->changed = false;
    status = marker_->InTransaction([&](MongoSession& session) { return SendWrites(session, schema, part, &refused); });
    if (tools::MongoCodeOf(status) == kWriteConflict && ++conflicts < kConflictsOfAWrite) {
      if (part.size() == 1) continue;
      TERRANE_RETURN_IF_ERROR(WritePart(schema, part.first(part.size() / 2)));  // fewer documents, fewer conflicts
      return WritePart(schema, part.subspan(part.size() / 2));
    }
    if (!refused && (!absl::IsUnavailable(status) || ++failures == kAttemptsOfATransaction)) return status;
  }
}

absl::Status MongodbSide::Write(const Schema& schema, std::vector<DocumentWrite>* writes) {
  if (schema.is_time_series()) return WriteMeasurements(schema, writes);
  std::vector<DocumentWrite*> part;
  size_t bytes = 0;
  for (const bool deletes : {true, false}) {
    for (DocumentWrite& write : *writes) {
      if ((write.kind == KindOfWrite::kDelete) != deletes) continue;
      const size_t size = write.document.size() + write.id.view().bytes().size() + write.key.size();
      if (!part.empty() && (part.size() == kWritesInATransaction || bytes + size > kBytesInATransaction)) {
        TERRANE_RETURN_IF_ERROR(WritePart(schema, std::exchange(part, {})));
        bytes = 0;
      }
      part.push_back(&write);
      bytes += size;
    }
  }
  return part.empty() ? absl::OkStatus() : WritePart(schema, part);
}

absl::Status MongodbSide::Define(std::string_view database, const Builder& command) {
  const absl::Status status = marker_->AfterCheck(
      [&](MongoSession& session) { return session.Command(database, ByMajority(command)).status(); });
  return absl::IsNotFound(status) ? Aborted(MessageOf(status)) : status;
}

absl::Status MongodbSide::Create(const Schema& like) {
  v1::CollectionOptions first = like.options;
  first.clear_validator();
  first.clear_validation_level();
  first.clear_validation_action();
  if (first.has_collation()) first.set_collation(WithoutVersion(first.collation()));
  Builder command = Builder().Append("create", like.collection());
  const std::string options = document::OptionsOf(first).Finish();
  for (const document::Field& option : document::Fields(options)) command.AppendElement(option.element);
  return Define(like.database(), command);
}

absl::Status MongodbSide::Drop(const Schema& schema) {
  return Define(schema.database(), Builder().Append("drop", schema.collection()));
}

absl::Status MongodbSide::Rename(const Schema& schema, const std::string& to) {
  return Define("admin", Builder().Append("renameCollection", schema.name).Append("to", to));
}

absl::Status MongodbSide::Configure(const Schema& schema, const v1::CollectionOptions& changed) {
  Builder command = Builder().Append("collMod", schema.collection());
  if (changed.has_view_on()) command.Append("viewOn", changed.view_on()).AppendArray("pipeline", changed.pipeline());
  if (changed.has_validator()) {
    command.AppendDocument("validator", changed.validator().empty() ? Builder().Finish() : changed.validator());
    command.Append("validationLevel", document::kValidationLevels.at(changed.validation_level()));
    command.Append("validationAction", document::kValidationActions.at(changed.validation_action()));
  }
  if (changed.has_pre_images())
    command.Append("changeStreamPreAndPostImages", Builder().Append("enabled", changed.pre_images()));
  if (changed.has_capped_bytes()) command.Append("cappedSize", changed.capped_bytes());
  if (changed.has_capped_documents()) command.Append("cappedMax", changed.capped_documents());
  AppendChangesOfKind(changed, &command);
  return Define(schema.database(), command);
}

// MongoDB answers only when the indexes are built. It continues the builds if the client disconnects.
absl::Status MongodbSide::BuildIndexes(const Schema& schema, const std::vector<v1::Index>& indexes) {
  ArrayBuilder specs;
  for (v1::Index index : indexes) {
    if (schema.options.has_collation() && index.collation().empty())
      index.set_collation(Builder().Append("locale", "simple").Finish());
    if (!index.collation().empty()) index.set_collation(WithoutVersion(index.collation()));
    specs.AddDocument(document::SpecOf(index));
  }
  const Builder command = Builder().Append("createIndexes", schema.collection()).Append("indexes", specs);
  return marker_->AfterCheck([&](MongoSession&) {
    const absl::Status status = impatient_->Command(schema.database(), ByMajority(command)).status();
    return absl::IsUnavailable(status) ? absl::OkStatus() : status;
  });
}

absl::Status MongodbSide::ChangeIndex(const Schema& schema, const v1::IndexChange& change) {
  Builder index = Builder().Append("name", change.name());
  if (change.has_hidden()) index.Append("hidden", change.hidden());
  if (change.has_expire_after_seconds()) index.Append("expireAfterSeconds", change.expire_after_seconds());
  return Define(schema.database(), Builder().Append("collMod", schema.collection()).Append("index", index));
}

absl::Status MongodbSide::DropIndex(const Schema& schema, const std::string& name) {
  return Define(schema.database(), Builder().Append("dropIndexes", schema.collection()).Append("index", name));
}

}  // namespace terrane::cutover::mongodb
