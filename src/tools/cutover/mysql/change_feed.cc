#include "tools/cutover/mysql/change_feed.h"

#include "document/builder.h"
#include "document/key_encoding.h"
#include "terrane/v1/changes.pb.h"

namespace terrane::cutover {

ChangeFeed::ChangeFeed(Sides sides, std::string database) : sides_(sides), database_(std::move(database)) {
  using document::Builder;
  document::ArrayBuilder names;
  for (size_t i = 0; i < sides.model.shapes.size(); ++i) {
    const std::string name = sides.model.shapes[i].collection.substr(database_.size() + 1);
    collections_[name] = i;
    names.Add(name);
  }
  const Builder is_mapped = Builder().Append("$in", names);
  const auto concerns =
      document::ArrayBuilder().Add(Builder().Append("ns.coll", is_mapped)).Add(Builder().Append("to.coll", is_mapped));
  pipeline_ = document::ArrayBuilder()
                  .Add(Builder().Append("$match", Builder().Append("$or", concerns)))
                  .Add(Builder().Append("$project", Builder().Append("ns", 1).Append("documentKey", 1)))
                  .Finish();
}

void ChangeFeed::Expect(size_t collection, document::ValueView id) {
  ++expected_[{collection, document::EncodeKey(id)}];
}

absl::StatusOr<bool> ChangeFeed::ReadPage(Copier& copier, std::string* token) {
  v1::ReadChangesRequest request;
  request.set_scope(database_);
  request.set_pipeline(pipeline_);
  request.set_resume_token(*token);
  v1::ReadChangesResponse page;
  TERRANE_RETURN_IF_ERROR(sides_.terrane.Administer(request, &page));
  std::vector<Ids> changed(sides_.model.shapes.size());
  for (const v1::ChangeEvent& event : page.events()) {
    const auto name = document::FindField(event.document(), "ns.coll");
    const auto id = document::FindField(event.document(), "documentKey._id");
    const auto collection = name ? collections_.find(ToAbsl(name->AsString())) : collections_.end();
    if (!id || collection == collections_.end()) {
      token->clear();
      return Aborted("a collection was dropped or renamed in Terrane");
    }
    const auto own = expected_.find(std::pair(collection->second, document::EncodeKey(*id)));
    if (own == expected_.end()) {
      changed[collection->second].emplace_back(*id);
    } else if (--own->second == 0) {
      expected_.erase(own);
    }
  }
  for (size_t i = 0; i < changed.size(); ++i) TERRANE_RETURN_IF_ERROR(copier.Sync(i, changed[i]));
  *token = page.resume_token();
  return page.more();
}

}  // namespace terrane::cutover
