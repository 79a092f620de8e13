// Limits for every stored document. They are the same on all servers, so that a target shard can store every document
// that moves to it.
#pragma once

#include <cstddef>

namespace terrane::document {

// Size of the whole BSON document, including its length prefix.
inline constexpr size_t kMaxDocumentBytes = 16 * 1024 * 1024;

// Levels of nested documents and arrays. The document itself is level 1.
inline constexpr int kMaxNesting = 180;
// Of filters, updates and pipelines, which wrap such documents.
inline constexpr int kMaxRequestNesting = 200;
// Where ValidateStrictStructure applies, as for JSON.
inline constexpr int kMaxStrictNesting = 100;

}  // namespace terrane::document
