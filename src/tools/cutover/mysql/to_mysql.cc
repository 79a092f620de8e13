#include "tools/cutover/mysql/to_mysql.h"

#include <algorithm>

namespace terrane::cutover {

absl::Status ToMysql::Sync(size_t collection, const Ids& ids) {
  const relational::Shape& shape = sides_.model.shapes[collection];
  return InParts<document::Value>(ids, kBatchIds, [&](std::span<const document::Value> part) -> absl::Status {
    TERRANE_RETURN_IF_ERROR(InSnapshot(sides_.mysql, [&]() -> absl::Status {
      // This locks the marker row until the commit, so a tool that has been replaced writes nothing.
      TERRANE_RETURN_IF_ERROR(marker_.Write(state_.number + 1));
      return reader_.ForEachBatch(collection, part,
                                  [&](const std::vector<Pair>& pairs) { return WriteBatch(shape, pairs); });
    }));
    ++state_.number;
    return absl::OkStatus();
  });
}

void ToMysql::Report(const relational::Shape& shape, const Pair& pair, const absl::Status& refusal) {
  state_.collections[shape.collection].Report(pair.id, StrCat(shape.root.table.name.table, ": ", MessageOf(refusal)));
}

absl::Status ToMysql::WriteBatch(const relational::Shape& shape, const std::vector<Pair>& pairs) {
  Progress& progress = state_.collections[shape.collection];
  std::vector<Planned> planned, duplicates;
  for (const Pair& pair : pairs) {
    progress.Resolve(pair.id);
    if (pair.too_large) {
      Report(shape, pair, InvalidArgument("the rows are too large to read"));
      continue;
    }
    absl::StatusOr<relational::RowChanges> changes =
        ChangesOfRows(shape, pair.rows ? &*pair.rows : nullptr, pair.stored);
    if (!changes.ok()) {
      progress.Report(pair.id, MessageOf(changes.status()));
    } else if (!changes->statements.empty()) {
      planned.push_back({&pair, *std::move(changes)});
    }
  }
  // Deleted rows free their unique values.
  std::stable_partition(planned.begin(), planned.end(), [](const Planned& one) { return !one.pair->stored; });
  for (Planned& one : planned) {
    absl::Status refusal;
    TERRANE_RETURN_IF_ERROR(Attempt(one.changes.statements, &refusal));
    if (absl::IsAlreadyExists(refusal)) {
      duplicates.push_back(std::move(one));
    } else if (!refusal.ok()) {
      Report(shape, *one.pair, refusal);
    }
  }
  return WriteTogether(shape, std::move(duplicates));
}

absl::Status ToMysql::Attempt(const std::vector<std::string>& statements, absl::Status* refusal) {
  if (longest_statement_ == 0) {
    TERRANE_ASSIGN_OR_RETURN(const std::string limit, sides_.mysql.QueryCell("SELECT @@max_allowed_packet - 16"));
    longest_statement_ = NumberOf(limit);
  }
  // The server would end the connection.
  const auto is_too_long = [&](const std::string& statement) { return std::ssize(statement) > longest_statement_; };
  if (std::any_of(statements.begin(), statements.end(), is_too_long)) {
    *refusal = InvalidArgument("the row needs a greater max_allowed_packet. Raise it, and start the tool again");
    return absl::OkStatus();
  }
  if (statements.size() > 1) TERRANE_RETURN_IF_ERROR(sides_.mysql.Execute("SAVEPOINT one_document"));
  for (const std::string& statement : statements) {
    *refusal = sides_.mysql.Execute(statement);
    if (refusal->ok()) continue;
    const bool of_the_row = absl::IsAlreadyExists(*refusal) || absl::IsInvalidArgument(*refusal) ||
                            (absl::IsFailedPrecondition(*refusal) && sides_.mysql.RefusedOnlyTheRow());
    if (!of_the_row) return *refusal;
    return statements.size() > 1 ? sides_.mysql.Execute("ROLLBACK TO one_document") : absl::OkStatus();
  }
  return absl::OkStatus();
}

// Rows that have swapped unique values cannot be updated one by one. So all are deleted, and then all inserted.
absl::Status ToMysql::WriteTogether(const relational::Shape& shape, std::vector<Planned> planned) {
  while (!planned.empty()) {
    TERRANE_RETURN_IF_ERROR(sides_.mysql.Execute("SAVEPOINT all_documents"));
    for (const Planned& one : planned) {
      for (const std::string& statement : one.changes.deletes) TERRANE_RETURN_IF_ERROR(sides_.mysql.Execute(statement));
    }
    std::vector<Planned> accepted;
    for (Planned& one : planned) {
      absl::Status refusal;
      TERRANE_RETURN_IF_ERROR(Attempt(one.changes.inserts, &refusal));
      if (refusal.ok()) {
        accepted.push_back(std::move(one));
      } else {
        Report(shape, *one.pair, refusal);
      }
    }
    if (accepted.size() == planned.size()) break;
    TERRANE_RETURN_IF_ERROR(sides_.mysql.Execute("ROLLBACK TO all_documents"));
    planned = std::move(accepted);
  }
  return absl::OkStatus();
}

}  // namespace terrane::cutover
