#include "proxy/mongo/variables.h"

#include <algorithm>

#include "cluster/access/mongo_roles.h"
#include "proxy/mongo/protocol/cluster_time.h"
#include "proxy/mongo/read/local_pipeline.h"

namespace terrane::mongo {
namespace {

// `variable` may be the beginning of a name.
bool MentionsVariable(const Command& command, std::string_view variable) {
  if (command.name == "insert") return false;
  const std::string text = StrCat("$$", variable);
  const auto has_it = [&text](std::string_view bson) { return bson.find(text) != std::string_view::npos; };
  return has_it(command.request.command) ||
         std::ranges::any_of(command.request.sequences,
                             [&](const Sequence& sequence) { return std::ranges::any_of(sequence.documents, has_it); });
}

}  // namespace

bool HasVariables(Command& command) {
  return command.arguments.Any("let") || MentionsVariable(command, "");
}

Task ComputeVariables(Command& command, std::string_view let) {
  const frames::UserRoles* const roles = command.call().user_roles().get();
  Builder values;
  if (MentionsVariable(command, "CLUSTER_TIME")) {
    HybridClock& clock = *command.shared.proxy.hybrid_clock;
    values.Append("CLUSTER_TIME", TimestampOf(std::max(clock.Latest(), HybridSpan(clock.Present()))));
  }
  if (MentionsVariable(command, access::kUserRolesVariable))
    values.AppendArray(access::kUserRolesVariable,
                       roles != nullptr ? std::string_view(roles->variable) : kEmptyDocument);
  if (command.variables.empty()) command.variables = values.Finish();
  if (let.empty()) co_return absl::OkStatus();
  for (const Field& field : Fields(let)) {
    const auto first = static_cast<uint8_t>(field.name.empty() ? ' ' : field.name[0]);
    if ((first >= 'a' && first <= 'z') || first >= 0x80) continue;
    co_return Error(Code::kFailedToParse, "let: the name '", field.name, "' must begin with a lower-case letter");
  }
  const std::string pipeline =
      Variables(values.Finish(), &command.arguments)
          .InPipeline(ArrayBuilder().Add(Builder().AppendDocument("$replaceWith", let)).Finish());
  Documents documents(1, std::string(kEmptyDocument));
  const absl::Status status = co_await RunLocally(command, pipeline, &documents);
  if (!status.ok()) co_return Annotate(status, "let");
  for (const Field& field : Fields(documents.front())) values.AppendElement(field.element);
  command.variables = values.Finish();
  co_return absl::OkStatus();
}

Variables::Variables(std::string_view values, Arguments* arguments) : arguments_(*arguments) {
  for (const Field& field : Fields(values)) values_.Define(field.name, field.value);
}

std::string Variables::InFilter(std::string_view filter) {
  return Checked(values_.InFilter(filter));
}

std::string Variables::InProjection(std::string_view projection) {
  return Checked(values_.InProjection(projection));
}

std::string Variables::InPipeline(std::string_view stages) {
  return Checked(values_.InPipeline(stages));
}

std::string Variables::Checked(std::string bound) {
  arguments_.Fail(WithCode(values_.status(), Code::kBsonObjectTooLarge));
  return bound;
}

}  // namespace terrane::mongo
