// storage::Scratch in memory, for simulations. One thread.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "storage/scratch.h"

namespace terrane::storage {

class MemoryScratch final : public Scratch {
 public:
  absl::Status Put(std::span<const ScratchRecord> records) override {
    for (const ScratchRecord& record : records) records_[record.key] = record;
    return absl::OkStatus();
  }
  std::unique_ptr<ScratchCursor> NewCursor() const override { return std::make_unique<Cursor>(&records_); }
  void ForgetBefore(uint64_t stamp) override {
    std::erase_if(records_, [stamp](const auto& one) { return one.second.stamp < stamp; });
  }
  // A MemoryStore loses its tables.
  absl::Status Keep() override { return absl::OkStatus(); }
  void Release() override {}

 private:
  using Records = std::map<std::string, ScratchRecord, std::less<>>;

  class Cursor final : public ScratchCursor {
   public:
    explicit Cursor(const Records* records) : records_(*records) {}
    void Seek(std::string_view key) override { Take(records_.lower_bound(key)); }
    void SeekBefore(std::string_view key) override {
      const auto next = records_.lower_bound(key);
      Take(next == records_.begin() ? records_.end() : std::prev(next));
    }
    void Next() override { Take(records_.upper_bound(record_.key)); }
    bool Valid() const override { return is_valid_; }
    absl::Status status() const override { return absl::OkStatus(); }
    std::string_view key() const override { return record_.key; }
    std::string_view value() const override { return record_.value; }

   private:
    void Take(Records::const_iterator found) {
      is_valid_ = found != records_.end();
      if (is_valid_) record_ = found->second;
    }

    const Records& records_;
    ScratchRecord record_;
    bool is_valid_ = false;
  };

  Records records_;
};

}  // namespace terrane::storage
