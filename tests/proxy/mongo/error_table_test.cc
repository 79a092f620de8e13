#include "proxy/mongo/protocol/error_table.h"

#include <gtest/gtest.h>

#include "common/base/mistake.h"
#include "net/rpc/status.h"
#include "proxy/mongo/protocol/errors.h"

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

TEST(ErrorTableTest, AMistakeKeepsItsInnermostSubjectBetweenProcesses) {
  const absl::Status sent =
      MadeIn("$lookup", Annotate(MadeIn("$log", Mistaken({Flaw::kType, "2"}, "wrong")), "stage 1"));
  const absl::Status received =
      rpc::WithDetail(InvalidArgument("wrong"), rpc::DetailOf(sent).value_or(v1::ErrorDetail()));
  EXPECT_EQ(CodeOf(received), Code::kBadValue);
  EXPECT_EQ(static_cast<int>(CodeOf(WithCodeOfMistake(received))), 28757);
  EXPECT_EQ(CodeOf(WithCodeOfMistake(WithCode(received, Code::kCannotCreateIndex))), Code::kCannotCreateIndex);
  for (const char* unknown : {"200 2 $log", "262 2 $log", "6 2 $new", "0  $log", "6"})
    EXPECT_EQ(CodeOf(WithCodeOfMistake(WithEncodedMistake(InvalidArgument("wrong"), unknown))), Code::kBadValue)
        << unknown;
}

}  // namespace
}  // namespace terrane::mongo
