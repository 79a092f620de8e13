#include "client/bulk.h"

#include <gtest/gtest.h>

#include "common/base/status.h"

namespace terrane::client {
namespace {

namespace v1 = terrane::v1;

// Does at most `per_request` operations of each request. Operation `fails_at` fails.
struct FakeSender {
  int per_request = 1'000'000;
  int64_t fails_at = -1;
  std::vector<std::pair<int64_t, int>> requests;  // first statement, number of operations

  absl::StatusOr<v1::BulkWriteResponse> operator()(const v1::BulkWriteRequest& request) {
    requests.emplace_back(request.retry().statement(), request.operations_size());
    v1::BulkWriteResponse response;
    for (int i = 0; i < request.operations_size(); ++i) {
      if (i == per_request) {
        response.set_next(i);
        break;
      }
      v1::BulkResult* result = response.add_results();
      result->set_index(i);
      const bool fails = request.retry().statement() + i == fails_at;
      fails ? result->set_code(6) : result->set_modified(1);
      if (fails && !request.unordered()) break;
    }
    return response;
  }
};

TEST(BulkTest, SendsTheRestUntilAllIsDone) {
  struct Case {
    const char* name;
    int operations;
    size_t bytes;  // of each
    FakeSender sender;
    bool unordered;
    std::vector<std::pair<int64_t, int>> requests;
    size_t results;
    int64_t modified;
  };
  std::vector<Case> cases = {
      {"one request", 3, 0, {}, false, {{50, 3}}, 3, 3},
      {"many operations", 25'000, 0, {}, false, {{50, 10'000}, {10'050, 10'000}, {20'050, 5'000}}, 25'000, 25'000},
      {"large operations", 3, 10 << 20, {}, false, {{50, 1}, {51, 1}, {52, 1}}, 3, 3},
      {"answers in time", 5, 0, {.per_request = 2}, true, {{50, 5}, {52, 3}, {54, 1}}, 5, 5},
      {"an error, ordered", 5, 0, {.per_request = 2, .fails_at = 53}, false, {{50, 5}, {52, 3}}, 4, 3},
      {"an error, unordered", 5, 0, {.per_request = 2, .fails_at = 53}, true, {{50, 5}, {52, 3}, {54, 1}}, 5, 4},
  };
  for (Case& c : cases) {
    v1::BulkOperation operation;
    operation.set_insert(std::string(c.bytes, 'x'));
    const std::vector<v1::BulkOperation> operations(static_cast<size_t>(c.operations), operation);
    v1::RetryId retry;
    retry.set_statement(50);
    size_t reported = 0;
    const BulkWriteOptions options{
        .unordered = c.unordered, .progress = [&](const BulkWriteResult& so_far) { reported = so_far.results.size(); }};
    const auto result = RunBulk("a.b", operations, options, retry, std::ref(c.sender));
    ASSERT_TRUE(result.ok()) << c.name;
    EXPECT_EQ(c.sender.requests, c.requests) << c.name;
    EXPECT_EQ(result->results.size(), c.results) << c.name;
    EXPECT_EQ(result->modified, c.modified) << c.name;
    EXPECT_EQ(result->errors, c.sender.fails_at < 0 ? 0 : 1) << c.name;
    EXPECT_EQ(reported, c.results) << c.name;
    for (size_t i = 0; i < result->results.size(); ++i) EXPECT_EQ(result->results[i].index(), static_cast<int>(i));
  }
}

}  // namespace
}  // namespace terrane::client
