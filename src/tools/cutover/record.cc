#include "tools/cutover/record.h"

#include <algorithm>

#include "common/base/clock.h"
#include "common/base/random.h"
#include "document/builder.h"
#include "tools/relational/mapping.h"

namespace terrane::cutover {
namespace {

using document::Builder;

int64_t NumberIn(std::string_view record, std::string_view name) {
  return document::FindDirect(record, name).value_or(document::ValueView()).ToInt64().value_or(0);
}

Wish WishIn(std::string_view record) {
  return {static_cast<Wish::Kind>(NumberIn(record, "wish")), NumberIn(record, "wish_id")};
}

Builder WishFields(Wish wish) {
  return Builder().Append("wish", static_cast<int64_t>(wish.kind)).Append("wish_id", wish.id);
}

}  // namespace

int64_t RandomNumber() {
  return static_cast<int64_t>(Random::SystemSeed() >> 2) + 1;
}

absl::Status EnsureCollection(client::Client& terrane, const std::string& name) {
  if (terrane.ListIndexes(name).ok()) return absl::OkStatus();
  v1::CreateUnshardedRequest request;
  request.set_name(name);
  const absl::Status status = terrane.CreateUnsharded(std::move(request)).status();
  return absl::IsAlreadyExists(status) ? absl::OkStatus() : status;
}

RecordStore::RecordStore(client::Client& terrane, const Source::Names& names)
    : terrane_(terrane),
      collection_(StrCat(names.database, ".", relational::kCutoverTable)),
      name_(names.cutover),
      system_(names.system),
      filter_(Builder().Append("_id", name_).Finish()) {}

absl::StatusOr<Record> RecordStore::Decode(const absl::StatusOr<std::optional<std::string>>& found) const {
  if (absl::IsNotFound(found.status()) || (found.ok() && !*found))
    return NotFound("no cutover ", name_, " is under way. To begin it: terrane cutover run FILE");
  TERRANE_RETURN_IF_ERROR(found.status());
  const std::optional<document::ValueView> stored = document::FindDirect(**found, "state");
  absl::StatusOr<State> state = DecodeState(stored && stored->IsContainer() ? stored->AsDocument() : "");
  if (!state.ok()) return FailedPrecondition(collection_, ": ", MessageOf(state.status()));
  const std::optional<document::ValueView> trouble = document::FindDirect(**found, "trouble");
  return Record{NumberIn(**found, "tool"),
                WishIn(**found),
                *std::move(state),
                std::string(trouble && trouble->type() == document::Type::kString ? trouble->AsString() : ""),
                NumberIn(**found, "trouble_ms"),
                NumberIn(**found, "gave_up") != 0};
}

absl::StatusOr<Record> RecordStore::Read() {
  return Decode(terrane_.FindOne(collection_, filter_));
}

absl::StatusOr<Record> RecordStore::TakeOver(bool may_begin, int64_t least) {
  Builder raise, update;
  raise.Append("$max", Builder().Append("tool", least));
  if (may_begin) {
    TERRANE_RETURN_IF_ERROR(EnsureCollection(terrane_, collection_));
    raise.Append("$setOnInsert",
                 Builder().AppendDocument("state", EncodeState({.id = RandomNumber(), .source = system_})));
  }
  const absl::Status raised = terrane_.Update(collection_, filter_, raise.Finish(), {.upsert = may_begin}).status();
  if (!raised.ok()) return Decode(raised);
  update.Append("$inc", Builder().Append("tool", int64_t{1}).Append("heartbeat", int64_t{1}))
      .Append("$set", WishFields({}));
  const auto result = terrane_.FindAndModify(collection_, filter_, {.document = update.Finish()}, {.return_new = true});
  return result.ok() ? Decode(result->document) : Decode(result.status());
}

absl::StatusOr<Wish> RecordStore::Store(int64_t tool, const State& state) {
  TERRANE_ASSIGN_OR_RETURN(
      const client::FindAndModifyResult result,
      terrane_.FindAndModify(
          collection_, Builder().Append("_id", name_).Append("tool", tool).Finish(),
          {.document = Builder().Append("$set", Builder().AppendDocument("state", EncodeState(state))).Finish()},
          {.projection = Builder().Append("wish", 1).Append("wish_id", 1).Finish()}));
  if (!result.document) return Aborted("another tool has taken over");
  return WishIn(*result.document);
}

absl::Status RecordStore::SetWish(Wish wish) {
  return terrane_.Update(collection_, filter_, Builder().Append("$set", WishFields(wish)).Finish()).status();
}

absl::Status RecordStore::SetTrouble(int64_t tool, std::string_view why, bool gives_up) {
  const Builder fields = Builder()
                             .Append("trouble", why)
                             .Append("gave_up", gives_up ? 1 : 0)
                             .Append("trouble_ms", int64_t{Clock::System()->Wall().count()});
  return terrane_
      .Update(collection_, Builder().Append("_id", name_).Append("tool", tool).Finish(),
              Builder().Append("$set", fields).Finish())
      .status();
}

absl::Status RecordStore::SendHeartbeat(int64_t tool, bool ends) {
  const Builder change = Builder().Append(ends ? "$set" : "$inc", Builder().Append("heartbeat", int64_t{ends ? 0 : 1}));
  return terrane_.Update(collection_, Builder().Append("_id", name_).Append("tool", tool).Finish(), change.Finish())
      .status();
}

absl::StatusOr<int64_t> RecordStore::ReadHeartbeat() {
  const absl::StatusOr<std::optional<std::string>> found = terrane_.FindOne(collection_, filter_);
  if (absl::IsNotFound(found.status())) return 0;
  TERRANE_RETURN_IF_ERROR(found.status());
  return NumberIn(found->value_or(""), "heartbeat");
}

absl::Status RecordStore::Remove() {
  return terrane_.Delete(collection_, filter_).status();
}

}  // namespace terrane::cutover
