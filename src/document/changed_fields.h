// The top-level fields in which two versions of a document differ. So each index need not go through both documents. Pure.
#pragma once

#include <string_view>

#include "absl/container/inlined_vector.h"
#include "document/value.h"

namespace terrane::document {

// Each version has its list, in its order. What is left out is equal in both, and stands at the same place. The fields refer
// to the documents.
struct ChangedFields {
  ChangedFields(std::string_view old_document, std::string_view new_document) {
    Fields::Iterator old = Fields(old_document).begin(), now = Fields(new_document).begin();
    for (; old != std::default_sentinel && now != std::default_sentinel && old->name == now->name; ++old, ++now) {
      if (old->element == now->element) continue;
      before.push_back(*old);
      after.push_back(*now);
    }
    for (; old != std::default_sentinel; ++old) before.push_back(*old);
    for (; now != std::default_sentinel; ++now) after.push_back(*now);
  }

  absl::InlinedVector<Field, 4> before;
  absl::InlinedVector<Field, 4> after;
};

}  // namespace terrane::document
