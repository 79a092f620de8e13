// Reads the filters and projections of requests, and applies projections where the documents are. Thread-safe, never
// blocks.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "document/collation.h"
#include "document/expression/expression.h"
#include "document/filter.h"
#include "document/projection.h"
#include "document/sort_order.h"
#include "shard/state/indexes.h"

namespace terrane::shard {

// `now_ms` is that of the request. An empty filter matches everything, an empty projection keeps everything. Errors have
// the reason BAD_FILTER.
absl::StatusOr<document::Filter> ParseFilter(std::string_view bson, int64_t now_ms);
absl::StatusOr<document::Projection> ParseProjection(std::string_view bson, int64_t now_ms,
                                                     document::Collation collation);
absl::StatusOr<document::SortOrder> ParseSort(std::string_view bson);

inline constexpr int64_t kUsualPageBytes = int64_t{1} << 20;
// What a request's page_bytes means. One more document may exceed it; the answer then still fits into a message.
int64_t PageBytes(int64_t requested);

// What a request returns of a document that matches its filter. kInvalidArgument with BAD_FILTER: a field cannot be
// computed.
absl::StatusOr<std::string> Project(const document::Projection& projection, std::string_view document,
                                    const document::Filter& filter, document::Evaluation* evaluation);
// The same without a copy of a whole document. The result may refer to `buffer`.
absl::StatusOr<std::string_view> Project(const document::Projection& projection, std::string_view document,
                                         const document::Filter& filter, document::Evaluation* evaluation,
                                         std::string* buffer);

// For search::Query::fields: the paths that a valid projection keeps. nullopt: it does more, or their order matters.
std::optional<std::vector<std::string>> PathsOfProjection(std::string_view projection,
                                                          const terrane::v1::SearchOptions& options);

// As Filter::BoundTo. `indexes` may be null.
absl::Status BindFilter(const IndexesOfCopy* indexes, document::Filter* filter);

}  // namespace terrane::shard
