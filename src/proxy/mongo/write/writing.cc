#include "proxy/mongo/write/writing.h"

#include <algorithm>
#include <map>
#include <span>

#include "document/measurement.h"
#include "document/reference.h"
#include "document/update/update_request.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/catalog/id_index.h"
#include "proxy/mongo/read/find_options.h"
#include "proxy/mongo/rehearsal/checks.h"
#include "proxy/statement.h"
#include "proxy/write/write_list.h"

namespace terrane::mongo {
namespace {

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
// To MongoDB, a replacement leaves a document as it is only if it begins with the `_id`. Programs that guard a write by a
// version in its filter take 0 modified documents for a lost race.
bool AlwaysModifies(const Statement& statement) {
  const std::string& replacement = statement.replace().replacement();
  return replacement.size() > kEmptyDocument.size() && FirstField(replacement).name != "_id";
}
const std::string& FilterOf(const Statement& statement) {
  return statement.has_update()    ? statement.update().filter()
         : statement.has_replace() ? statement.replace().filter()
                                   : statement.remove().filter();
}

absl::Status CheckId(const Statement& statement) {
  std::optional<ValueView> id;
  for (const Field& field : Fields(statement.insert())) {
    if (field.name != "_id") continue;
    // Only a replacement can give MongoDB such a document.
    if (id) return Error(Code::kBadValue, "can't have multiple _id fields in one document");
    id = field.value;
  }
  if (!id || id->type() != Type::kDocument) return absl::OkStatus();
  // A filter would take such a field for an operator, so it could not name the document.
  for (const Field& field : Fields(id->AsDocument())) {
    if (!field.name.starts_with('$') || document::IsFieldOfReference(field.name)) continue;
    return Error(Code::kDollarPrefixedFieldName, "_id fields may not contain '$'-prefixed fields: ", field.name);
  }
  return absl::OkStatus();
}

absl::Status MistakeIn(const Writes& writes, size_t place) {
  const auto found = writes.mistakes.find(place);
  return found != writes.mistakes.end() ? found->second : CheckId(writes.statements[place]);
}

class Writer {
 public:
  Writer(Command* command, const Writes& writes, WriteTally* tally)
      : command_(*command), writes_(writes), statements_(writes.statements), tally_(*tally) {}

  bool finished() const { return next_ == statements_.size() || tally_.stopped(); }

  void Use(const proxy::OpenCollection& collection) {
    meta_field_ = collection.options != nullptr ? collection.options->time_series().meta_field() : "";
  }

  // Runs one or more statements.
  Task Step() {
    if (ended_early_.contains(next_)) return Ended(CountEndedEarly());
    const Statement& first = statements_[next_];
    if (absl::Status wrong = MistakeOf(next_); !wrong.ok()) return Ended(EndOne(wrong));
    return MustDropIdIndex(command_, first) ? RunWithLongId() : Run(NextPart());
  }

  // Nothing matches, because the collection does not exist.
  void CheckTheRest() {
    for (; !finished(); ++next_) {
      const auto early = ended_early_.find(next_);
      absl::Status wrong = early != ended_early_.end() ? Count(early->second) : MistakeOf(next_);
      if (early == ended_early_.end())
        wrong.Update(CheckChange(FilterOf(statements_[next_]), statements_[next_].update().update()));
      if (!wrong.ok()) tally_.Fail(next_, command_.WithChosenCode(wrong));
    }
  }

 private:
  absl::Status MistakeOf(size_t place) const { return MistakeIn(writes_, place); }

  Task Run(std::span<const Statement> part) {
    const std::string only_id = Object("_id", 1).Finish();
    std::map<size_t, std::string> sorts(writes_.sorts.lower_bound(next_),
                                        writes_.sorts.lower_bound(next_ + part.size()));
    proxy::WriteList list{.collection = command_.collection,
                          .retry = command_.RetryOf(writes_.first_index + next_),
                          .sent_after = command_.sent_after,
                          .durable = command_.durable,
                          .ordered = tally_.ordered(),
                          .keeps_misses = part.size() > 1 && !part[0].has_insert(),
                          .ends_at_rename = true,
                          .is_timed = true};
    list.statements.reserve(part.size());
    std::vector<Statement> measurements;
    if (!meta_field_.empty()) {
      measurements.assign(part.begin(), part.end());
      for (Statement& one : measurements) {
        if (one.has_insert()) one.set_insert(document::WithSortedMeta(one.insert(), meta_field_));
      }
      part = measurements;
    }
    v1::SearchOptions of_insert;  // so that it waits for a locked unique value as long as an update does
    of_insert.set_of_driver(true);
    for (const Statement& statement : part) {
      list.statements.push_back(proxy::StatementOf(statement));
      if (statement.has_insert()) list.statements.back().search = &of_insert;
    }
    for (auto& [index, sort] : sorts) {
      FitNaturalOrder(command_, &sort);
      proxy::ListedStatement& sorted = list.statements[index - next_];
      sorted.returns = true;
      sorted.projection = only_id;
      sorted.sort = sort;
    }
    proxy::WriteAnswer answer;
    const absl::Status status = co_await command_.Call(&proxy::DocumentHandlers::Write, list, &answer);
    // A view refuses each statement, not the command.
    const bool is_of_first =
        (part.size() == 1 && !part[0].has_insert()) || CodeOf(status) == Code::kCommandNotSupportedOnView;
    if (!status.ok()) co_return is_of_first ? EndOne(status) : status;
    const auto has_not_run = [](const proxy::WriteOutcome& outcome) {
      return !outcome.has_begun && IsMissingCollection(outcome.status);
    };
    const auto missing = std::ranges::find_if(answer.outcomes, has_not_run);
    for (auto later = missing; later != answer.outcomes.end(); ++later) {
      if (!has_not_run(*later)) ended_early_[next_ + static_cast<size_t>(later - answer.outcomes.begin())] = *later;
    }
    for (const proxy::WriteOutcome& outcome : std::span(answer.outcomes.begin(), missing)) {
      TERRANE_CO_RETURN_IF_ERROR(Count(outcome));
      ++next_;
    }
    co_return missing == answer.outcomes.end() ? absl::OkStatus() : missing->status;
  }

  absl::Status CountEndedEarly() {
    TERRANE_RETURN_IF_ERROR(Count(ended_early_.extract(next_).mapped()));
    ++next_;
    return absl::OkStatus();
  }

  Task RunWithLongId() {
    const absl::Status dropped = co_await DropIdIndex(command_);
    if (!dropped.ok()) co_return EndOne(dropped);
    co_return co_await Run(statements_.subspan(next_, 1));
  }

  std::span<const Statement> NextPart() const {
    size_t end = next_ + 1;
    for (size_t bytes = 0; end < statements_.size() && end - next_ < kMostInOneCall; ++end) {
      bytes += statements_[end - 1].ByteSizeLong();
      if (ended_early_.contains(end)) break;
      if (bytes >= kBytesInOneCall || !MistakeOf(end).ok() || MustDropIdIndex(command_, statements_[end])) break;
    }
    return statements_.subspan(next_, end - next_);
  }

  // Ends a statement that had a call of its own. Returns the error if it concerns the whole command.
  absl::Status EndOne(const absl::Status& status) {
    if (!status.ok()) {
      if (IsMissingCollection(status) || IsRetryable(CodeOf(status))) return status;
      tally_.Fail(next_, command_.WithChosenCode(status));
    }
    ++next_;
    return absl::OkStatus();
  }
  // Returns the error of the next statement if it concerns the whole command.
  absl::Status Count(const proxy::WriteOutcome& outcome) {
    const Statement& statement = statements_[next_];
    const v1::RetryRecord& counts = outcome.counts;
    if (outcome.has_begun && IsMissingCollection(outcome.status)) {
      // It may have been renamed, with a part of the changes. So the client must not hear that nothing has matched.
      tally_.Fail(next_,
                  Error(Code::kQueryPlanKilled, "the collection was dropped or renamed after a part of the changes"));
    } else if (!outcome.status.ok()) {
      if ((command_.transaction_number || command_.cancelled()) && IsRetryable(CodeOf(outcome.status)))
        return outcome.status;
      tally_.Fail(next_, command_.WithChosenCode(outcome.status), statement.insert());
    } else if (statement.has_insert()) {
      tally_.CountInserts(1);
    } else if (statement.has_remove()) {
      tally_.CountDelete(next_, counts.deleted());
    } else {
      const bool is_modified = command_.FollowsMongoDb() && AlwaysModifies(statement);
      tally_.CountUpdate(next_, counts.matched(), is_modified ? counts.matched() : counts.modified(),
                         counts.upserted_id());
    }
    return absl::OkStatus();
  }

  Command& command_;
  const Writes& writes_;
  const std::span<const Statement> statements_;
  WriteTally& tally_;
  std::string meta_field_;  // of a time series
  // Of an unordered bulk: statements that have run before a rename, while an earlier one has not.
  std::map<size_t, proxy::WriteOutcome> ended_early_;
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

terrane::Task<absl::StatusOr<bool>> MayHaveRunInFormer(Command& command) {
  const routing::RouteTable& routes = *command.shared.proxy.routes;
  if (!command.transaction_number || command.transaction != nullptr ||
      routes.Get()->FindCollection(command.collection) != nullptr)
    co_return false;
  std::shared_ptr<const proxy::OpenCollection> collection;
  const absl::Status opened = co_await Open(command, IfMissing::kFail, &collection);
  if (!opened.ok() && !IsMissingCollection(opened)) co_return opened;
  co_return !opened.ok() &&
      routes.former_names().Has(command.collection, command.shared.proxy.documents->environment().calls->clock->Wall());
}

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
    TERRANE_CO_ASSIGN_OR_RETURN(const bool may_have_run, co_await MayHaveRunInFormer(command));
    if (may_have_run) {
      for (status = absl::OkStatus(); status.ok() && !writer.finished();) status = co_await writer.Step();
      if (!IsMissingCollection(status)) break;
    }
    status = co_await Open(command, if_missing, &collection);
    if (!status.ok()) break;
    writer.Use(*collection);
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

absl::Status CheckPlans(const Command& command, const Writes& writes, CheckDepth* depth) {
  for (size_t place = 0; place < writes.statements.size(); ++place) {
    TERRANE_RETURN_IF_ERROR(MistakeIn(writes, place));
    proxy::ListedStatement statement = proxy::StatementOf(writes.statements[place]);
    statement.returns = writes.sorts.contains(place);
    if (statement.returns) statement.sort = writes.sorts.at(place);
    TERRANE_RETURN_IF_ERROR(CheckPlan(command, std::move(statement), depth));
  }
  return absl::OkStatus();
}

}  // namespace terrane::mongo
