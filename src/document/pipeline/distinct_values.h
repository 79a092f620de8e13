// Internal: different values, numbered in the order of their arrival. Of equal ones, such as 1 and 1.0, the first stays.
//
// All lie in one buffer, so a new value needs no allocation. Most are hashed and compared as they are, without a key.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "document/collation.h"
#include "document/value.h"

namespace terrane::query {

class DistinctValues {
 public:
  // Returns the number of the value. A new one gets size(). All calls must name the same collation.
  size_t Add(document::ValueView value, document::Collation collation);
  // Keeps only small buffers.
  void Clear();
  size_t size() const { return size_; }
  // The memory that it holds. It must stay below 4 GiB.
  int64_t bytes() const { return static_cast<int64_t>(records_.size() + slots_.size() * sizeof(Slot)); }

  // Reads the values in their order, and moves `offset`, which begins with 0. The view is valid until the next change.
  document::ValueView Read(size_t* offset) const;

 private:
  // A record has this, then the form that equal values share, then the value unless that is the same.
  struct Head {
    uint32_t number = 0;
    uint32_t form_size = 0;
    uint32_t value_size = 0;
    document::Type form_type = document::Type::kNull;
    document::Type value_type = document::Type::kNull;
    bool is_own_form = false;
  };
  struct Slot {
    uint32_t hash = 0;
    uint32_t form = 0;  // its offset in records_; 0: the slot is free
  };

  size_t AddWithForm(document::ValueView value, document::ValueView form);
  Head HeadAt(size_t offset) const;
  void Grow();

  std::string records_;
  std::vector<Slot> slots_;  // a power of two
  size_t size_ = 0;
};

}  // namespace terrane::query
