#include "tools/cutover/mongodb/index_limits.h"

#include <algorithm>
#include <map>

#include "common/base/plural.h"
#include "common/base/status.h"
#include "document/extended_json.h"
#include "document/index/index_key.h"
#include "document/validate.h"
#include "tools/cutover/mongodb/side.h"

namespace terrane::cutover::mongodb {
namespace {

constexpr std::chrono::milliseconds kTimeForLimits(10'000), kLeastTimeForACollection(500);
// An entry can be longer than its value, as with a collation.
constexpr int64_t kHarmlessDocumentBytes = document::kMaxIndexedBytes / 4;

// kDeadlineExceeded: it has not seen all documents.
absl::Status FindUnindexable(const Deployment& mongodb, const Schema& schema, std::chrono::milliseconds time,
                             std::vector<Finding>* findings) {
  using document::Builder;
  const MonotonicTime end = Clock::System()->Now() + time;
  std::map<std::string, document::IndexKey> keys;
  for (const v1::Index& index : schema.indexes) {
    auto key = document::IndexKey::Of(index);
    if (key.ok()) key->TakeLargeDocuments(false);
    // Only servers have the library that finds words.
    if (key.ok() && key->kind() != document::IndexKey::Kind::kText)
      keys.emplace(EntryOf(schema, index), *std::move(key));
  }
  if (keys.empty()) return absl::OkStatus();
  const auto sizes = document::ArrayBuilder().Add(Builder().Append("$bsonSize", "$$ROOT")).Add(kHarmlessDocumentBytes);
  const Builder command = Builder()
                              .Append("find", schema.collection())
                              .Append("filter", Builder().Append("$expr", Builder().Append("$gt", sizes)))
                              .Append("maxTimeMS", int64_t{time.count()});
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<MongoSession> session, mongodb.connection.NewSession());
  TERRANE_ASSIGN_OR_RETURN(MongoBatch batch, session->OpenCursor(schema.database(), command));
  while (true) {
    for (const std::string_view bson : batch.documents) {
      if (!document::ValidateStructure(bson).ok()) continue;  // it becomes a problem document
      std::erase_if(keys, [&](const auto& key) {
        const absl::Status refusal = key.second.EntriesOf(bson).status();
        if (!absl::IsInvalidArgument(refusal)) return false;
        const std::string problem = StrCat("_id ", document::ToRelaxedJson(IdOf(bson)), ": ", MessageOf(refusal));
        findings->push_back(UnbuiltIndex(key.first, "Terrane", problem));
        return true;
      });
    }
    if (batch.is_last || keys.empty()) return absl::OkStatus();
    if (Clock::System()->Now() >= end) return absl::DeadlineExceededError("");
    TERRANE_ASSIGN_OR_RETURN(batch, session->NextBatch({}));
  }
}

}  // namespace

absl::StatusOr<std::vector<Finding>> CheckIndexLimits(const Deployment& mongodb, const Plan& plan) {
  TERRANE_ASSIGN_OR_RETURN(Catalog catalog, mongodb.ReadCatalog(plan));
  std::erase_if(catalog, [](const auto& entry) { return entry.second.indexes.empty(); });
  const MonotonicTime end = Clock::System()->Now() + kTimeForLimits;
  std::vector<Finding> findings;
  std::vector<std::string> unfinished;
  int64_t left = std::ssize(catalog);
  for (const auto& [name, schema] : catalog) {
    const auto time = std::chrono::duration_cast<std::chrono::milliseconds>(end - Clock::System()->Now());
    const std::chrono::milliseconds share = std::max(time / left--, kLeastTimeForACollection);
    if (time.count() <= 0 || !FindUnindexable(mongodb, schema, share, &findings).ok()) unfinished.push_back(name);
  }
  if (!unfinished.empty())
    findings.push_back(
        {.text = StrCat("the search for values that are too large for an index has not seen all of ",
                        tools::Plural(std::ssize(unfinished), "collection"), ", such as ", unfinished.front()),
         .remedy = "`terrane cutover status` names such a value after the first copy"});
  return findings;
}

}  // namespace terrane::cutover::mongodb
