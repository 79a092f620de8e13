#include "mongo/writing.h"

#include <algorithm>
#include <span>

#include "document/reference.h"
#include "document/update/update_request.h"
#include "mongo/admin.h"
#include "mongo/find_options.h"
#include "mongo/id_index.h"
#include "rpc/part_status.h"

namespace terrane::mongo {
namespace {

using Handlers = proxy::DocumentHandlers;
using Statement = v1::BulkOperation;

// The statements of one call. Preparing more would delay the other connections of the loop.
constexpr size_t kMostInOneCall = 1000;
constexpr size_t kBytesInOneCall = size_t{4} << 20;

bool ChangesMany(const Statement& statement) {
  return statement.update().multi() || statement.remove().multi();
}
bool MayInsert(const Statement& statement) {
  return statement.has_insert() || statement.update().upsert() || statement.replace().upsert();
}
const std::string& FilterOf(const Statement& statement) {
  return statement.has_update()    ? statement.update().filter()
         : statement.has_replace() ? statement.replace().filter()
                                   : statement.remove().filter();
}

// A filter would take such a field for an operator, so it could not name the document.
absl::Status CheckId(const Statement& statement) {
  const std::optional<ValueView> id = FindDirect(statement.insert(), "_id");
  if (!id || id->type() != Type::kDocument) return absl::OkStatus();
  for (const Field& field : Fields(id->AsDocument())) {
    if (!field.name.starts_with('$') || document::IsFieldOfReference(field.name)) continue;
    return Error(Code::kDollarPrefixedFieldName, "_id fields may not contain '$'-prefixed fields: ", field.name);
  }
  return absl::OkStatus();
}

// A collection that is gone may have been renamed, with a part of the changes. So the client must not hear that nothing
// has matched.
absl::Status AfterChanges(const absl::Status& status) {
  if (!IsMissingCollection(status)) return status;
  return Error(Code::kQueryPlanKilled, "the collection was dropped or renamed after a part of the changes");
}

class Writer {
 public:
  Writer(Command* command, const Writes& writes, WriteTally* tally)
      : command_(*command), writes_(writes), statements_(writes.statements), tally_(*tally) {}

  bool finished() const { return next_ == statements_.size() || tally_.stopped(); }

  // Runs one or more statements.
  Task Step() {
    const Statement& first = statements_[next_];

    if (absl::Status wrong = CheckId(first); !wrong.ok()) return Ended(EndOne(wrong));
    return long_ids_.Concern(first) ? RunWithLongId(first) : Run(first);
  }

  // Nothing matches, because the collection does not exist.
  void CheckTheRest() {
    for (; !finished(); ++next_) {
      const absl::Status wrong = CheckChange(FilterOf(statements_[next_]), statements_[next_].update().update());
      if (!wrong.ok()) tally_.Fail(next_, wrong);
    }
  }

 private:
  Task Run(const Statement& first) {
    if (ChangesMany(first)) return first.has_update() ? UpdateMany(first.update()) : DeleteMany(first.remove());
    if (writes_.sorts.contains(next_)) return ChangeFirst(first);
    const std::span<const Statement> part = NextPart();
    if (first.has_insert() && (part.size() == 1 || !tally_.ordered())) return InsertInAnyOrder(part);
    if (part.size() > 1) return Bulk(part);
    return first.has_update()    ? UpdateOne(first.update())
           : first.has_replace() ? ReplaceOne(first.replace())
                                 : DeleteOne(first.remove());
  }

  Task RunWithLongId(const Statement& statement) {
    const absl::Status tried = co_await long_ids_.Before(statement);
    if (!tried.ok()) co_return EndOne(tried);
    const size_t upserts = tally_.upserts();
    TERRANE_CO_RETURN_IF_ERROR(co_await Run(statement));
    if (tally_.stopped() || (!statement.has_insert() && tally_.upserts() == upserts)) co_return absl::OkStatus();
    co_return co_await long_ids_.AfterSuccess();
  }

  std::span<const Statement> NextPart() const {
    size_t end = next_ + 1;
    for (size_t bytes = 0; end < statements_.size() && end - next_ < kMostInOneCall; ++end) {
      bytes += statements_[end - 1].ByteSizeLong();
      if (bytes >= kBytesInOneCall || writes_.sorts.contains(end) || ChangesMany(statements_[end]) ||
          !CheckId(statements_[end]).ok() || long_ids_.Concern(statements_[end]))
        break;
    }
    return statements_.subspan(next_, end - next_);
  }

  template <typename Write>
  Write NewRequest() const {
    Write request;
    request.set_collection(command_.collection);
    request.set_durable(command_.durable);
    command_.SetRetry(writes_.first_index + next_, &request);
    if constexpr (requires { request.search(); }) *request.mutable_search() = statements_[next_].search();
    return request;
  }

  // Ends a statement that had a call of its own. Returns the error if it concerns the whole command.
  absl::Status EndOne(const absl::Status& status) {
    if (!status.ok()) {
      if (IsMissingCollection(status) || IsRetryable(CodeOf(status))) return status;
      tally_.Fail(next_, status);
    }
    ++next_;
    return absl::OkStatus();
  }
  template <typename Response>
  absl::Status EndUpdate(const absl::Status& status, const Response& response) {
    if (status.ok()) tally_.CountUpdate(next_, response.matched(), response.modified(), response.upserted_id());
    return EndOne(status);
  }
  // A view refuses each statement, not the command.
  absl::Status EndRefusedPart(const absl::Status& error) {
    return CodeOf(error) == Code::kCommandNotSupportedOnView ? EndOne(error) : error;
  }

  // As EndOne(), for a statement that has failed in a call with others.
  absl::Status FailInPart(int place, const absl::Status& error) {
    if ((command_.transaction_number || command_.cancelled()) && IsRetryable(CodeOf(error))) return error;
    const size_t index = next_ + static_cast<size_t>(place);
    tally_.Fail(index, error, statements_[index].insert());
    return absl::OkStatus();
  }

  Task InsertInAnyOrder(std::span<const Statement> part) {
    auto request = NewRequest<v1::InsertRequest>();
    request.set_without_ids(true);
    for (const Statement& statement : part) request.add_documents(statement.insert());
    v1::InsertResponse response;
    const absl::Status status = co_await command_.Call(&Handlers::Insert, request, &response);
    if (!status.ok()) co_return EndRefusedPart(status);
    tally_.CountInserts(response.inserted());
    for (const v1::WriteError& error : response.errors())
      TERRANE_CO_RETURN_IF_ERROR(FailInPart(error.index(), rpc::StatusOfPart(error)));
    next_ += part.size();
    co_return absl::OkStatus();
  }

  Task Bulk(std::span<const Statement> part) {
    auto request = NewRequest<v1::BulkWriteRequest>();
    request.set_unordered(!tally_.ordered());
    for (const Statement& statement : part) *request.add_operations() = statement;
    v1::BulkWriteResponse response;
    const absl::Status status = co_await command_.Call(&Handlers::BulkWrite, request, &response);
    if (!status.ok()) co_return EndRefusedPart(status);
    for (const v1::BulkResult& result : response.results()) {
      const size_t index = next_ + static_cast<size_t>(result.index());
      if (result.code() != 0) {
        TERRANE_CO_RETURN_IF_ERROR(FailInPart(result.index(), rpc::StatusOfPart(result)));
      } else if (statements_[index].has_insert()) {
        tally_.CountInserts(1);
      } else if (statements_[index].has_remove()) {
        tally_.CountDelete(index, result.deleted());
      } else {
        tally_.CountUpdate(index, result.matched(), result.modified(), result.upserted_id());
      }
    }
    next_ += static_cast<size_t>(response.results_size());
    co_return absl::OkStatus();
  }

  Task UpdateOne(const Statement::Update& statement) {
    auto request = NewRequest<v1::UpdateRequest>();
    request.set_filter(statement.filter());
    request.set_update(statement.update());
    request.set_upsert(statement.upsert());
    v1::UpdateResponse response;
    const absl::Status status = co_await command_.Call(&Handlers::Update, request, &response);
    co_return EndUpdate(status, response);
  }

  Task ReplaceOne(const Statement::Replace& statement) {
    auto request = NewRequest<v1::ReplaceRequest>();
    request.set_filter(statement.filter());
    request.set_replacement(statement.replacement());
    request.set_upsert(statement.upsert());
    v1::UpdateResponse response;
    const absl::Status status = co_await command_.Call(&Handlers::Replace, request, &response);
    co_return EndUpdate(status, response);
  }

  Task ChangeFirst(const Statement& statement) {
    auto request = NewRequest<v1::FindAndModifyRequest>();
    request.set_filter(FilterOf(statement));
    request.set_sort(writes_.sorts.at(next_));
    FitNaturalOrder(command_, request.mutable_sort());
    request.set_projection(Object("_id", 1).Finish());
    request.set_upsert(MayInsert(statement));
    statement.has_update() ? request.set_update(statement.update().update())
                           : request.set_replacement(statement.replace().replacement());
    if (statement.has_remove()) request.set_remove(true);
    v1::FindAndModifyResponse response;
    const absl::Status status = co_await command_.Call(&Handlers::FindAndModify, request, &response);
    if (!statement.has_remove()) co_return EndUpdate(status, response);
    if (status.ok()) tally_.CountDelete(next_, response.deleted());
    co_return EndOne(status);
  }

  Task DeleteOne(const Statement::Delete& statement) {
    auto request = NewRequest<v1::DeleteRequest>();
    request.set_filter(statement.filter());
    v1::DeleteResponse response;
    const absl::Status status = co_await command_.Call(&Handlers::Delete, request, &response);
    if (status.ok()) tally_.CountDelete(next_, response.deleted());
    co_return EndOne(status);
  }

  template <typename Handler, typename Write, typename Response>
  Task InSteps(Handler handler, Write& request, Response* response) {
    request.set_collection(command_.collection);
    *request.mutable_search() = statements_[next_].search();
    do {
      request.set_resume_token(response->resume_token());
      const absl::Status status = co_await command_.Call(handler, request, response);
      if (!status.ok()) co_return request.resume_token().empty() ? status : AfterChanges(status);
    } while (!response->resume_token().empty());
    co_return absl::OkStatus();
  }

  Task UpdateMany(const Statement::Update& statement) {
    v1::UpdateManyRequest request;
    request.set_filter(statement.filter());
    request.set_update(statement.update());
    request.set_upsert(statement.upsert());
    v1::UpdateManyResponse response;
    const absl::Status status = co_await InSteps(&Handlers::UpdateMany, request, &response);
    co_return EndUpdate(status, response);
  }

  Task DeleteMany(const Statement::Delete& statement) {
    v1::DeleteManyRequest request;
    request.set_filter(statement.filter());
    v1::DeleteManyResponse response;
    const absl::Status status = co_await InSteps(&Handlers::DeleteMany, request, &response);
    if (status.ok()) tally_.CountDelete(next_, response.deleted());
    co_return EndOne(status);
  }

  Command& command_;
  const Writes& writes_;
  const std::span<const Statement> statements_;
  WriteTally& tally_;
  LongIdWrites long_ids_{&command_};
  size_t next_ = 0;  // all statements before it are in the tally
};

absl::Status CheckAllRepeatable(const Command& command, const proxy::OpenCollection& collection, const Writes& writes) {
  TERRANE_RETURN_IF_ERROR(CheckRetryable(command, writes));
  for (const Statement& statement : writes.statements) {
    if (!MayInsert(statement)) TERRANE_RETURN_IF_ERROR(CheckRepeatable(command, collection, FilterOf(statement)));
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status CheckRetryable(const Command& command, const Writes& writes) {
  if (!command.transaction_number || std::ranges::none_of(writes.statements, ChangesMany)) return absl::OkStatus();
  return Error(Code::kInvalidOptions, "a change of many documents cannot be a retryable write");
}

Task RunWrites(Command& command, const Writes& writes, WriteTally* tally) {
  const std::vector<Statement>& statements = writes.statements;
  const IfMissing if_missing =
      std::any_of(statements.begin(), statements.end(), MayInsert) ? IfMissing::kCreate : IfMissing::kFail;
  Writer writer(&command, writes, tally);
  absl::Status status;
  std::shared_ptr<const proxy::OpenCollection> collection;
  do {
    status = co_await Open(command, if_missing, &collection);
    if (!status.ok()) break;
    status = CheckAllRepeatable(command, *collection, writes);
    while (status.ok() && !writer.finished()) status = co_await writer.Step();
  } while (HasGone(command, *collection, status));
  if (!IsMissingCollection(status) || if_missing == IfMissing::kCreate) co_return status;
  writer.CheckTheRest();
  co_return absl::OkStatus();
}

absl::Status CheckRepeatable(const Command& command, const proxy::OpenCollection& collection, std::string_view filter) {
  if (!command.transaction_number || collection.unsharded || collection.without_key != nullptr) return absl::OkStatus();
  const auto parsed = document::Filter::Parse(filter.empty() ? kEmptyDocument : filter, /*now_ms=*/1);
  if (absl::IsResourceExhausted(parsed.status())) return parsed.status();
  if (!parsed.ok()) return absl::OkStatus();  // the statement reports it
  const document::Targets targets = collection.pattern.FilterTargets(*parsed);
  if (targets.shard_key || targets.id) return absl::OkStatus();
  return Error(Code::kShardKeyNotFound, "a change of one document of the sharded collection ", command.collection,
               " needs _id or the shard key ", collection.pattern.ToString(),
               " in its filter, because a retry could change a second document. Name one of them, or connect with "
               "retryWrites=false");
}

absl::Status CheckChange(std::string_view filter, std::string_view update) {
  if (!filter.empty()) TERRANE_RETURN_IF_ERROR(document::Filter::Parse(filter, /*now_ms=*/1).status());
  if (update.empty()) return absl::OkStatus();
  return document::ParseUpdateRequest(update).status();
}

}  // namespace terrane::mongo
