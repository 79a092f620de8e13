// The error of a unique index, which shards and proxies both give.
#pragma once

#include <string>

#include "net/rpc/status.h"
#include "terrane/v1/metadata_state.pb.h"

namespace terrane::rpc {

// ALREADY_EXISTS with DUPLICATE_KEY. `key` is the document::IndexKey of the index.
template <typename Key>
absl::Status DuplicateValues(const v1::Index& index, const Key& key, std::string_view values) {
  v1::ErrorDetail detail;
  detail.set_reason(v1::ErrorDetail::DUPLICATE_KEY);
  detail.mutable_duplicate()->set_index(index.name());
  detail.mutable_duplicate()->set_key(index.key());
  detail.mutable_duplicate()->set_values(key.Decode(values));
  return WithDetail(absl::AlreadyExistsError(StrCat("another document has the same value in the ",
                                                    index.unique() ? "unique index " : "index ", index.name(), ": ",
                                                    key.Describe(values))),
                    detail);
}

// The problem of an index that cannot be built.
template <typename Key>
std::string WhyNotUnique(const Key& key, std::string_view values) {
  return StrCat("two documents have the same value: ", key.Describe(values));
}

}  // namespace terrane::rpc
