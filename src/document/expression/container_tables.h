// Internal: tables that spare operators the walk through a long array or object.
//
// BSON can only be read from its beginning. That is as good as anything for a container that is read once. But a constant
// is read for each document, and other values in each round of a loop. So these get tables, once they have been walked
// a few times. Tables are found by the container's address, whichever path, variable or condition has led to it. Those of
// constants last as long as their expression; the others until the outermost loop ends, or their container is freed.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "common/base/mutex.h"
#include "document/expression/expression.h"
#include "document/expression/field_finder.h"
#include "document/value.h"

namespace terrane::document::expression {

// Where the first element of a container begins.
inline constexpr uint32_t kFirstElement = 4;
// The elements from the one that begins at this byte.
inline Fields::Iterator ElementsFrom(std::string_view container, size_t start) {
  return Fields::Iterator(container.substr(start, container.size() - start - 1));
}

bool IsNameOfIndex(std::string_view name, size_t index);

// A table holds offsets, so it also serves a copy of its container. CatchUp reads the elements that it has not seen yet,
// also after an exception. kWalksBefore is about what building costs, in walks.

// Where each element begins.
struct ElementStarts {
  static constexpr int kWalksBefore = 1;
  void CatchUp(std::string_view array, Evaluation* evaluation);

  std::vector<uint32_t> starts = {kFirstElement};  // and where the last one ends
  bool is_numbered = true;                         // each element has its index as its name
};

// The different values of an array, as the collation sees them.
class ValueSet {
 public:
  static constexpr int kWalksBefore = 3;
  // Of the first element with a value.
  struct Place {
    uint32_t index;
    uint32_t start;
  };
  using Places = absl::flat_hash_map<std::string, Place>;  // by Evaluation::KeyOf

  void CatchUp(std::string_view array, Evaluation* evaluation);
  const Places& places() const { return places_; }

 private:
  Places places_;
  Place next_ = {.index = 0, .start = kFirstElement};
};

struct FieldStarts {
  static constexpr int kWalksBefore = 3;
  void CatchUp(std::string_view object, Evaluation* /*evaluation*/) { finder.ReadAll(object); }

  FieldFinder finder;
};

struct Depth {
  static constexpr int kWalksBefore = 0;
  void CatchUp(std::string_view container, Evaluation* evaluation);

  int levels = 1;
  size_t next = kFirstElement;
};

// The tables of one container. Threads share those of constants, and no thread waits for another.
class ContainerTables {
 public:
  explicit ContainerTables(size_t bytes) : bytes_(bytes) {}

  // The size of the container that they are for.
  size_t bytes() const { return bytes_; }
  // From now on they are for a longer array that begins with the same elements. Not for shared tables.
  void Extend(size_t bytes) { bytes_ = bytes; }

  // Null: walk this time. `container` may be an array that they were for earlier; then the table may have more.
  template <typename Table>
  const Table* Get(std::string_view container, Evaluation* evaluation) {
    auto& slot = std::get<Slot<Table>>(slots_);
    if (slot.bytes.load(std::memory_order_acquire) >= container.size()) return slot.table.get();
    if (slot.walks.fetch_add(1, std::memory_order_relaxed) < Table::kWalksBefore) return nullptr;
    if (!mutex_.try_lock()) return nullptr;
    const MutexLock lock(mutex_, std::adopt_lock);
    if (slot.bytes.load(std::memory_order_relaxed) < container.size()) {
      if (slot.table == nullptr) slot.table = std::make_unique<Table>();
      slot.table->CatchUp(container, evaluation);
      slot.bytes.store(container.size(), std::memory_order_release);
    }
    return slot.table.get();
  }

 private:
  template <typename Table>
  struct Slot {
    std::atomic<size_t> bytes;  // of the longest container that it has read
    std::atomic<int64_t> walks;
    std::unique_ptr<Table> table;
  };

  size_t bytes_;
  // Guards no field: it lets one thread at a time build a table. Readers rely on the slot's `bytes`.
  Mutex mutex_;
  std::tuple<Slot<ElementStarts>, Slot<ValueSet>, Slot<FieldStarts>, Slot<Depth>> slots_;
};

// Whether the tables of a longer array that begins with the same elements will do.
enum class Fit { kExact, kOrLonger };
// Null: the container is short, or will hardly be read again. It must be an operand or a result, or a part of one.
ContainerTables* TablesOf(std::string_view container, Fit fit, Evaluation* evaluation);
template <typename Table>
const Table* TableOf(std::string_view container, Evaluation* evaluation, Fit fit = Fit::kExact) {
  ContainerTables* tables = TablesOf(container, fit, evaluation);
  return tables == nullptr ? nullptr : tables->Get<Table>(container, evaluation);
}
// Those that a loop has for it so far; perhaps null.
std::shared_ptr<ContainerTables> TablesOfLoop(std::string_view container, Evaluation* evaluation);
// Gives them to a copy of the container, or to an array that begins with its elements.
void PassTables(std::shared_ptr<ContainerTables> tables, std::string_view heir, Evaluation* evaluation);

// These use a table where there is one.

// Like FindDirect.
std::optional<ValueView> FindMember(std::string_view object, std::string_view name, Evaluation* evaluation);
// How many levels the value has; 0 if it is no container.
int LevelsOf(ValueView value, Evaluation* evaluation);
int64_t CountOf(std::string_view array, Evaluation* evaluation);
// The same, but nullopt if an element has another name than its index. Computed arrays have no such names.
std::optional<int64_t> CountIfNumbered(std::string_view array, Evaluation* evaluation);
// The elements from this index on; none if there are not so many.
Fields::Iterator ElementsFromIndex(std::string_view array, int64_t index, Evaluation* evaluation);
// Of the first element in [begin, end) that equals the value.
std::optional<int64_t> IndexOfValue(std::string_view array, ValueView value, int64_t begin, int64_t end,
                                    Evaluation* evaluation);

}  // namespace terrane::document::expression
