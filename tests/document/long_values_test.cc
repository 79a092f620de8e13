// Entries of values that are too long to be stored whole.
#include "document/index/long_values.h"

#include <gtest/gtest.h>

#include <string>

#include "absl/strings/escaping.h"
#include "document/builder.h"
#include "document/index/index_key.h"
#include "document/key_encoding.h"
#include "documents.h"

namespace terrane::document {
namespace {

TEST(LongValuesTest, AnEntryHasTheBeginningAndAHashThatNeverChanges) {
  const IndexKey index = IndexKey::Parse(Doc(R"({"text": 1, "n": 1})")).value();
  const Value text = Value::String(std::string(100'000, 'x'));
  const std::string document = Builder().Append("text", text).Append("n", 7).Finish();
  const std::string values = index.EntriesOf(document).value().values.at(0);
  ASSERT_EQ(StoredValueSize(values, /*inverted=*/false), kShortenedValueBytes);
  EXPECT_EQ(values.substr(0, kWholeValueBytes), EncodeKey(text).substr(0, kWholeValueBytes));
  EXPECT_EQ(absl::BytesToHexString(values.substr(kWholeValueBytes, 16)), "2cde33d627cb1afac5ef0ce3f9bef353");
  EXPECT_EQ(values.substr(kShortenedValueBytes), EncodeKey(Value::Int32(7)));
  EXPECT_EQ(index.WholeValue(document, values.substr(0, kShortenedValueBytes)), EncodeKey(text));
  EXPECT_EQ(index.Describe(values), R"j({"text": "(a value of more than 16 KiB)", "n": 7})j");
}

TEST(LongValuesTest, AnOlderFeatureLevelRefusesThemAndLongArrays) {
  IndexKey index = IndexKey::Parse(Doc(R"({"a": 1})")).value();
  ArrayBuilder numbers;
  for (int n = 0; n < 100'001; ++n) numbers.Add(n);
  const std::string many = Builder().Append("a", numbers).Finish();
  const std::string longer = Builder().Append("a", std::string(20'000, 'x')).Finish();
  EXPECT_EQ(index.EntriesOf(many).value().values.size(), 100'001U);
  EXPECT_TRUE(index.EntriesOf(longer).ok());
  index.TakeLargeDocuments(false);
  EXPECT_FALSE(index.EntriesOf(many).ok());
  EXPECT_FALSE(index.EntriesOf(longer).ok());
}

}  // namespace
}  // namespace terrane::document
