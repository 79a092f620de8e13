// The keys of the column families (docs/internals/data-layout.md). Internal to this library and its tests. Numbers are big
// endian; numbers in brackets are sizes in bytes.
//
//   documents  copy (4) . shard key . id . length of shard key (4)
//   indexes    copy (4) . index (4) . values . shard key . id . length of values (4) . length of shard key (4)
//   retries    copy (4) . 00 . shard key . id . session . statement (8) . lengths of shard key (4) and session (4)
//              copy (4) . 01 . session . statement (8) . shard key . id . lengths of session (4) and shard key (4)
//   oplog      position (8)
//
// The lengths at the end allow a key to be taken apart without knowing its collection. They never decide the order: no
// encoded shard key or id is the beginning of another one, so two keys differ before the lengths. In the second order
// of `retries` only equal sessions and statements matter; besides, all sessions have the same length in practice.
//
// Pure, thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/ids.h"
#include "common/base/key_range.h"

namespace terrane::storage {

// The beginning of all keys of a copy.
std::string CopyPrefix(CopyId copy);
// The first key after the copy; nullopt for the greatest copy id.
std::optional<std::string> CopyEnd(CopyId copy);
std::optional<CopyId> CopyOfKey(std::string_view key);

// Keys from `min` up to, but not including, `max` in a family. nullopt: to the end.
struct RawRange {
  std::string min;
  std::optional<std::string> max;
};
RawRange CopyRange(CopyId copy);
RawRange DocumentRange(CopyId copy, const KeyRange& range);
// The entries of an index whose values lie in `values`.
RawRange IndexRange(CopyId copy, uint32_t index, const KeyRange& values);
// Those with exactly these values: no encoding is the beginning of another one.
RawRange IndexPoint(CopyId copy, uint32_t index, std::string_view values);
RawRange RetryRange(CopyId copy, const KeyRange& range);
RawRange RetrySecondRange(CopyId copy);
RawRange RetrySecondRange(CopyId copy, std::string_view session);
RawRange RetrySecondRange(CopyId copy, std::string_view session, int64_t statement, const KeyRange& range = {});

std::string DocumentKey(CopyId copy, std::string_view shard_key, std::string_view id);
std::string RetryKey(CopyId copy, std::string_view shard_key, std::string_view id, std::string_view session,
                     int64_t statement);
std::string RetrySecondKey(CopyId copy, std::string_view shard_key, std::string_view id, std::string_view session,
                           int64_t statement);
std::string IndexKey(CopyId copy, uint32_t index, std::string_view values, std::string_view shard_key,
                     std::string_view id);
// Just before the keys that begin so. The lengths at the end of a whole key could be greater than the rest of theirs.
std::string DocumentBound(CopyId copy, std::string_view shard_key, std::string_view id);
std::string IndexBound(CopyId copy, uint32_t index, std::string_view values, std::string_view shard_key);
std::string OplogKey(Position position);

// The parts refer to `key`. nullopt: it is not a key of this family.
struct DocumentKeyParts {
  CopyId copy;
  std::string_view shard_key;
  std::string_view id;
};
std::optional<DocumentKeyParts> ParseDocumentKey(std::string_view key);

struct RetryKeyParts {
  CopyId copy;
  std::string_view shard_key;
  std::string_view id;
  std::string_view session;
  int64_t statement = 0;
};
std::optional<RetryKeyParts> ParseRetryKey(std::string_view key);
std::optional<RetryKeyParts> ParseRetrySecondKey(std::string_view key);

struct IndexKeyParts {
  CopyId copy;
  uint32_t index = 0;
  std::string_view values;
  std::string_view shard_key;
  std::string_view id;
};
std::optional<IndexKeyParts> ParseIndexKey(std::string_view key);

std::optional<Position> ParseOplogKey(std::string_view key);

}  // namespace terrane::storage
