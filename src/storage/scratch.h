// A sorted table on disk for data that may get lost. It belongs to no replica's state.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace terrane::storage {

struct ScratchRecord {
  std::string key;
  uint64_t stamp = 0;  // see ForgetBefore
  std::string value;
};

// Shows at least what was put before it was made. Use it on one thread at a time, and only while its table lives.
class ScratchCursor {
 public:
  virtual ~ScratchCursor() = default;
  // Moves to the first record from `key` on, or to the last one before it.
  virtual void Seek(std::string_view key) = 0;
  virtual void SeekBefore(std::string_view key) = 0;
  virtual void Next() = 0;
  virtual bool Valid() const = 0;
  virtual absl::Status status() const = 0;
  // Valid until the cursor moves.
  virtual std::string_view key() const = 0;
  virtual std::string_view value() const = 0;
};

// Thread-safe. Blocks on the disk. The destructor removes the files, unless the table is kept.
class Scratch {
 public:
  virtual ~Scratch() = default;
  virtual absl::Status Put(std::span<const ScratchRecord> records) = 0;
  virtual std::unique_ptr<ScratchCursor> NewCursor() const = 0;
  // Records with earlier stamps may vanish from now on. Does not block.
  virtual void ForgetBefore(uint64_t stamp) = 0;
  // Makes all records durable that were put before, and leaves the table to the next process. Keep only one at a time.
  virtual absl::Status Keep() = 0;
  // Undoes that.
  virtual void Release() = 0;
};

}  // namespace terrane::storage
