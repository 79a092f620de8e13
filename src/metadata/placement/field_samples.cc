#include "metadata/placement/field_samples.h"

#include <algorithm>
#include <ranges>
#include <vector>

#include "document/shard_key.h"
#include "metadata/node.h"
#include "metadata/waiting.h"

namespace terrane::metadata {
namespace {

constexpr std::chrono::seconds kTimeForSamples(1);
constexpr size_t kSampledChunks = 8;

// For the first documents of chunks that lie evenly among those of the collection.
std::vector<std::pair<std::string, v1::ReadRekeyedRequest>> RequestsForSample(const State& state, uint32_t collection,
                                                                              const document::ShardKeyPattern& key) {
  constexpr int64_t kSampledPageBytes = 64 << 10;
  constexpr int64_t kDocumentsForAKey = 7;
  std::vector<std::pair<std::string, v1::ReadRekeyedRequest>> requests;
  const State::CollectionEntry* const entry = state.FindCollection(CollectionId(collection));
  if (entry == nullptr) return requests;
  const size_t step = (entry->chunks.size() + kSampledChunks - 1) / kSampledChunks;
  for (size_t number = 0; const auto& [min, chunk] : entry->chunks) {
    if (number++ % step != 0) continue;
    v1::ReadRekeyedRequest& request = requests.emplace_back(chunk.shard(), v1::ReadRekeyedRequest()).second;
    request.set_kind(v1::ReadRekeyedRequest::SAMPLE);
    request.mutable_route()->set_collection_id(collection);
    request.mutable_route()->set_copy_id(chunk.copy_id());
    *request.mutable_route()->mutable_range() = chunk.range();
    request.set_new_key(key.spec());
    request.set_most_bytes(kSampledPageBytes);
    request.set_every(kDocumentsForAKey);
  }
  return requests;
}

// `documents`: by the hash of the field.
workload::FieldValues ValuesIn(const std::map<std::string, int>& documents) {
  if (documents.empty()) return {.commonest = 1};
  const int all = std::ranges::fold_left(std::views::values(documents), 0, std::plus());
  // A value that was met once says nothing, unless it is the only one.
  const int most = std::ranges::max(std::views::values(documents)) - (documents.size() > 1 ? 1 : 0);
  return {.commonest = static_cast<double>(most) / all,
          .has_arrays = documents.contains(std::string(document::kHashOfArrays))};
}

}  // namespace

void FieldSamples::BeginSurvey(MonotonicTime now, std::chrono::nanoseconds rest) {
  const std::chrono::nanoseconds kept = std::max<std::chrono::nanoseconds>(6 * rest, std::chrono::minutes(1));
  std::erase_if(samples_, [&](const auto& one) { return now - one.second.taken > kept; });
  deadline_ = now + kTimeForSamples;
}

std::optional<workload::FieldValues> FieldSamples::ValuesOf(Node& node, uint32_t collection, const std::string& field) {
  if (const auto known = samples_.find({collection, field}); known != samples_.end()) return known->second.values;
  const auto key = document::ShardKeyPattern::OfSpread(field);
  const MonotonicTime now = node.clock()->Now();
  if (!key.ok() || now >= deadline_) return std::nullopt;
  using Answer = absl::StatusOr<migration::StepAnswer>;
  std::vector<Waiting<Answer>> answers;
  for (const auto& [shard, request] :
       node.Read([&](const State& state) { return RequestsForSample(state, collection, *key); })) {
    node.shards().Send(shard, request, kTimeForSamples,
                       [answer = answers.emplace_back()](Answer got) { answer.Set(std::move(got)); });
  }
  std::map<std::string, int> documents;
  for (const Waiting<Answer>& waiting : answers) {
    const std::optional<Answer> answer = waiting.Wait(now + kTimeForSamples);
    if (!answer || !answer->ok()) return std::nullopt;
    for (const v1::Change& change : std::get<v1::RekeyedPage>(**answer).changes())
      ++documents[change.shard_key().substr(0, document::kHashBytes)];
  }
  return (samples_[{collection, field}] = {ValuesIn(documents), now}).values;
}

}  // namespace terrane::metadata
