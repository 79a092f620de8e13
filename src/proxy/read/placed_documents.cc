#include "proxy/read/placed_documents.h"

#include <optional>
#include <utility>

#include "common/base/status.h"

namespace terrane::proxy {

bool ComesBefore(const SortedPlaceView& a, const SortedPlaceView& b, bool descending_keys) {
  if (const int fields = a.fields.compare(b.fields); fields != 0) return fields < 0;
  int keys = a.shard_key.compare(b.shard_key);
  if (keys == 0) keys = a.id.compare(b.id);
  return descending_keys ? keys > 0 : keys < 0;
}

absl::Status PlacedDocuments::Add(v1::ShardSortedResponse* page, const std::function<bool(std::string_view)>& wants) {
  std::optional<PackedStrings> documents = PackedStrings::OfSized(std::move(*page->mutable_packed()));
  std::optional<PackedStrings> places = PackedStrings::WithEnds(std::move(*page->mutable_places()),
                                                                {page->place_ends().begin(), page->place_ends().end()});
  if (!documents || !places || places->size() != 3 * documents->size())
    return Internal("the shard's page is not a list of documents with their places");
  for (const v1::SortedDocument& of_older_shard : page->documents()) {
    const v1::SortedPlace& place = of_older_shard.place();
    documents->Add(of_older_shard.document());
    for (const std::string* part : {&place.fields(), &place.key().shard_key(), &place.key().id()}) places->Add(*part);
  }
  PlacedDocuments next;
  next.documents_.Add(documents_, first_, documents_.size());
  next.places_.Add(places_, 3 * first_, places_.size());
  // Mostly it keeps them all.
  size_t from = 0;
  const auto keep_up_to = [&](size_t end) {
    next.documents_.Add(*documents, from, end);
    next.places_.Add(*places, 3 * from, 3 * end);
    from = end + 1;
  };
  for (size_t i = 0; i < documents->size(); ++i) {
    if (!wants((*places)[3 * i + 1])) keep_up_to(i);
  }
  if (from == 0 && next.empty()) {
    next.documents_ = *std::move(documents);
    next.places_ = *std::move(places);
  } else {
    keep_up_to(documents->size());
  }
  *this = std::move(next);
  return absl::OkStatus();
}

}  // namespace terrane::proxy
