// Sends the operations of a bulk in parts. Internal to src/client.
#pragma once

#include <functional>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "client/client.h"

namespace terrane::client {

// Of one request.
inline constexpr int kBulkOperations = 10'000;
inline constexpr size_t kBulkBytes = 16 << 20;

// `retry` belongs to the first operation. `send` sends one request and retries it.
inline absl::StatusOr<BulkWriteResult> RunBulk(
    std::string_view collection, const std::vector<terrane::v1::BulkOperation>& operations,
    const BulkWriteOptions& options, const terrane::v1::RetryId& retry,
    const std::function<absl::StatusOr<terrane::v1::BulkWriteResponse>(const terrane::v1::BulkWriteRequest&)>& send) {
  BulkWriteResult all;
  size_t begin = 0;
  do {
    terrane::v1::BulkWriteRequest request;
    request.set_collection(std::string(collection));
    request.set_unordered(options.unordered);
    request.set_writer(options.writer);
    request.set_bypass_validator(options.bypass_validator);
    *request.mutable_retry() = retry;
    request.mutable_retry()->set_statement(retry.statement() + static_cast<int64_t>(begin));
    request.set_durable(options.durable);
    size_t bytes = 0;
    for (size_t i = begin; i < operations.size(); ++i) {
      bytes += operations[i].ByteSizeLong();
      if (i > begin && (bytes > kBulkBytes || request.operations_size() == kBulkOperations)) break;
      *request.add_operations() = operations[i];
    }
    TERRANE_ASSIGN_OR_RETURN(terrane::v1::BulkWriteResponse response, send(request));
    bool failed = false;
    for (terrane::v1::BulkResult& result : *response.mutable_results()) {
      all.matched += result.matched();
      all.modified += result.modified();
      all.deleted += result.deleted();
      all.inserted += (result.inserted_id().empty() ? 0 : 1) + (result.upserted_id().empty() ? 0 : 1);
      if (result.code() != 0) {
        ++all.errors;
        failed = true;
      }
      result.set_index(result.index() + static_cast<int>(begin));
      all.results.push_back(std::move(result));
    }
    if (options.progress) options.progress(all);
    if (failed && !options.unordered) return all;
    begin += static_cast<size_t>(response.next() > 0 ? response.next() : request.operations_size());
  } while (begin < operations.size());
  return all;
}

}  // namespace terrane::client
