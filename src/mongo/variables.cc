#include "mongo/variables.h"

#include "mongo/read/local_pipeline.h"

namespace terrane::mongo {

Task ComputeVariables(Command& command, std::string_view let) {
  if (let.empty()) co_return absl::OkStatus();
  for (const Field& field : Fields(let)) {
    const auto first = static_cast<uint8_t>(field.name.empty() ? ' ' : field.name[0]);
    if ((first >= 'a' && first <= 'z') || first >= 0x80) continue;
    co_return Error(Code::kFailedToParse, "let: the name '", field.name, "' must begin with a lower-case letter");
  }
  const std::string pipeline = ArrayBuilder().Add(Builder().AppendDocument("$replaceWith", let)).Finish();
  Documents documents(1, std::string(kEmptyDocument));
  const absl::Status status = co_await RunLocally(command, pipeline, &documents);
  if (status.ok()) command.variables = std::move(documents.front());
  co_return Annotate(status, "let");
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
