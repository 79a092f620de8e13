#include "proxy/changes/event_fragments.h"

#include <algorithm>

#include "common/base/status.h"
#include "document/builder.h"
#include "document/limits.h"
#include "document/validate.h"

namespace terrane::proxy {
namespace {

using document::Builder;

Builder HeadOfFragment(const ChangePosition& next, size_t number, size_t count) {
  Builder head;
  head.Append("_id", Builder().Append("_data", TokenOf(next)));
  head.Append("splitEvent",
              Builder().Append("fragment", static_cast<int32_t>(number)).Append("of", static_cast<int32_t>(count)));
  return head;
}

ChangePosition AfterFragments(ChangePosition event, size_t count) {
  event.fragments = static_cast<uint32_t>(count);
  return event;
}

}  // namespace

absl::StatusOr<bool> TakeSplitStage(std::string* stages) {
  if (stages->empty() || !document::ValidateStructure(*stages).ok()) return false;  // the parser reports that
  document::ArrayBuilder others;
  bool found = false;
  for (const document::Field& stage : document::Fields(*stages)) {
    if (found) return InvalidArgument(kSplitStage, " must be the last stage");
    const bool is_object = stage.value.type() == document::Type::kDocument;
    found = is_object && document::FindDirect(stage.value.AsDocument(), kSplitStage).has_value();
    if (!found) {
      others.Add(stage.value);
    } else if (stage.value.AsDocument() != Builder().Append(kSplitStage, Builder()).Finish()) {
      return InvalidArgument(kSplitStage, ": expected {}, and no other field in its stage");
    }
  }
  if (found) *stages = others.size() == 0 ? "" : others.Finish();
  return found;
}

std::vector<EventFragment> SplitEvent(std::string_view event, const ChangePosition& position) {
  std::vector<std::string_view> fields;
  for (const document::Field& field : document::Fields(event)) {
    if (field.name != "_id" && field.name != "splitEvent") fields.push_back(field.element);
  }
  std::ranges::stable_sort(fields, {}, [](std::string_view field) { return field.size(); });

  const size_t room = document::kMaxDocumentBytes - HeadOfFragment(AfterFragments(position, 1), 1, 1).Finish().size();
  std::vector<std::vector<std::string_view>> groups;
  size_t bytes = 0;
  for (const std::string_view field : fields) {
    if (groups.empty() || bytes + field.size() > room) {
      groups.emplace_back();
      bytes = 0;
    }
    groups.back().push_back(field);
    bytes += field.size();
  }

  std::vector<EventFragment> fragments;
  for (size_t number = 1; number <= groups.size(); ++number) {
    ChangePosition next = number == groups.size() ? position.Next() : AfterFragments(position, number);
    Builder fragment = HeadOfFragment(next, number, groups.size());
    for (const std::string_view field : groups[number - 1]) fragment.AppendElement(field);
    fragments.push_back({fragment.Finish(), std::move(next)});
  }
  return fragments;
}

}  // namespace terrane::proxy
