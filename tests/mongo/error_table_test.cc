#include "mongo/protocol/error_table.h"

#include <gtest/gtest.h>

#include "mongo/protocol/errors.h"
#include "rpc/status.h"

namespace terrane::mongo {
namespace {

TEST(ErrorTableTest, EachCodeAndEachCauseHasOneRow) {
  for (const ErrorRow& row : ErrorTable()) {
    EXPECT_EQ(RowOf(row.code), &row) << static_cast<int>(row.code);
    for (const ErrorCause& cause : row.causes) EXPECT_EQ(RowOf(cause), &row) << static_cast<int>(row.code);
  }
}

TEST(ErrorTableTest, TheKindCountsBeforeTheReasonAndThatBeforeTheGeneralCode) {
  const absl::Status general = InvalidArgument("wrong");
  const absl::Status with_reason = rpc::WithReason(general, v1::ErrorDetail::NOT_INDEXABLE);
  EXPECT_EQ(CodeOf(general), Code::kBadValue);
  EXPECT_EQ(CodeOf(with_reason), Code::kCannotIndexParallelArrays);
  EXPECT_EQ(CodeOf(WithKind(with_reason, ErrorKind::kIndexEntryTooLarge)), Code::kKeyTooLong);
}

}  // namespace
}  // namespace terrane::mongo
