#include "storage/written_values.h"

#include <map>
#include <random>

#include "support.h"

namespace terrane::storage {
namespace {

// Compares with a map, for values and keys of all sizes that RocksDB stores in another number of bytes.
TEST(WrittenValuesTest, FindsTheLastValueOfEachKey) {
  rocksdb::WriteBatch batch;
  WrittenValues written(&batch);
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    std::mt19937_64 random(seed);
    std::map<std::pair<Family, std::string>, std::optional<std::string>> expected;
    for (int i = 0; i < 3000; ++i) {
      const Family family = random() % 2 == 0 ? Family::kDocuments : Family::kRetries;
      const std::string key = std::string(random() % 4 == 0 ? 200 : 3, 'k') + Key(random() % 500);
      if (random() % 5 == 0) {
        ASSERT_TRUE(batch.Delete(key).ok());
        written.NoteDelete(family, key.size());
        expected[{family, key}] = std::nullopt;
      } else {
        const std::string value((random() % 8 == 0 ? 17'000 : 0) + random() % 300, static_cast<char>('a' + i % 26));
        ASSERT_TRUE(batch.Put(key, value).ok());
        written.NotePut(family, key.size(), value.size());
        expected[{family, key}] = value;
      }
      if (random() % 50 == 0) {
        ASSERT_EQ(written.Find(family, key).value, (expected[{family, key}]));
      }
    }
    for (const auto& [key, value] : expected) {
      const WrittenValues::Found found = written.Find(key.first, key.second);
      ASSERT_TRUE(found.written);
      ASSERT_EQ(found.value, value);
    }
    EXPECT_FALSE(written.Find(Family::kState, expected.begin()->first.second).written);
    EXPECT_FALSE(written.Find(Family::kDocuments, "other").written);
    batch.Clear();
    written.Clear();
    EXPECT_FALSE(written.Find(expected.begin()->first.first, expected.begin()->first.second).written);
  }
}

}  // namespace
}  // namespace terrane::storage
