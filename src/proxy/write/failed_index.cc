#include "proxy/write/failed_index.h"

#include <string>
#include <string_view>

#include "common/base/status.h"
#include "document/extended_json.h"
#include "net/rpc/status.h"

namespace terrane::proxy {

absl::Status ErrorOfFailedIndex(const v1::Index& index) {
  // The shards give only a sentence.
  constexpr std::string_view kDuplicate = "two documents have the same value: ";
  const std::string_view problem = index.problem();
  const std::string text = StrCat("the index ", index.name(), " cannot be built: ", problem);
  if (problem.starts_with("document ")) return rpc::WithReason(InvalidArgument(text), v1::ErrorDetail::NOT_INDEXABLE);
  if (!problem.starts_with(kDuplicate)) return FailedPrecondition(text);
  v1::ErrorDetail detail;
  detail.set_reason(v1::ErrorDetail::DUPLICATE_KEY);
  detail.mutable_duplicate()->set_index(index.name());
  detail.mutable_duplicate()->set_key(index.key());
  detail.mutable_duplicate()->set_values(document::DocumentFromJson(problem.substr(kDuplicate.size())).value_or(""));
  return rpc::WithDetail(absl::AlreadyExistsError(text), detail);
}

}  // namespace terrane::proxy
