// Transactions of the C++ client (docs/guide/transactions.md).
//
//   absl::Status status = client->RunTransaction([&](client::Transaction& transaction) {
//     TERRANE_RETURN_IF_ERROR(transaction.Update("bank.accounts", ada, withdraw).status());
//     return transaction.Update("bank.accounts", bob, deposit).status();
//   });
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/client.h"

namespace terrane::client {

// Not thread-safe. The first error ends the transaction, and later calls return it again. kAborted means that nothing was
// written, and that the whole transaction may be run again. The client must outlive its transactions.
class Transaction {
 public:
  virtual ~Transaction() = default;  // aborts it if it is open

  // These work as those of Client. The results of Find and Aggregate may have 16 MiB.
  absl::StatusOr<InsertResult> Insert(std::string_view collection, const std::vector<std::string>& documents);
  absl::StatusOr<std::optional<std::string>> FindOne(std::string_view collection, std::string_view filter);
  absl::StatusOr<std::vector<std::string>> Find(std::string_view collection, const FindOptions& options = {});
  absl::StatusOr<std::vector<std::string>> Aggregate(std::string_view collection, std::string_view pipeline);
  absl::StatusOr<int64_t> Count(std::string_view collection, std::string_view filter = "");
  absl::StatusOr<UpdateResult> Update(std::string_view collection, std::string_view filter, std::string_view update,
                                      const Client::UpdateOptions& options = {});
  absl::StatusOr<UpdateResult> Replace(std::string_view collection, std::string_view filter,
                                       std::string_view replacement, bool upsert = false);
  absl::StatusOr<int64_t> Delete(std::string_view collection, std::string_view filter, bool multi = false);
  absl::StatusOr<FindAndModifyResult> FindAndModify(std::string_view collection, std::string_view filter,
                                                    const DocumentChange& change,
                                                    const FindAndModifyOptions& options = {});
  // Any statement of transactions.proto. Fills in `transaction` and `index`.
  virtual absl::StatusOr<terrane::v1::StatementResponse> Run(terrane::v1::StatementRequest request) = 0;

  // After an error with the reason OUTCOME_UNKNOWN, call it again within 20 minutes.
  virtual absl::Status Commit() = 0;
  // Does nothing after Commit was called.
  virtual void Abort() = 0;
};

}  // namespace terrane::client
