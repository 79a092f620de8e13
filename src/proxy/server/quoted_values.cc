#include "proxy/server/quoted_values.h"

#include <algorithm>
#include <array>
#include <optional>
#include <vector>

#include "absl/strings/cord.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::proxy {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

constexpr std::array<std::string_view, 7> kFieldsWithSentences = {"problem", "problems", "warnings", "reason",
                                                                  "waiting", "outcome",  "text"};

// Shards and the metadata service quote documents only in these forms. npos: the sentence has none.
size_t BeginOfQuote(std::string_view sentence) {
  constexpr std::string_view kDocument = "document ", kSameValue = "the same value";
  for (size_t i = 0; i < sentence.size(); ++i) {
    if (i > 0 && sentence[i - 1] != ' ') continue;
    const std::string_view before = sentence.substr(0, i), rest = sentence.substr(i);
    const auto follows = [before](std::string_view word) {
      return before == word || before.ends_with(StrCat(" ", word));
    };
    if (rest.starts_with(kDocument) && !follows("a ") && !follows("1 ")) return i + kDocument.size();
    if (rest.starts_with(kSameValue)) return i + kSameValue.size();
    // Elsewhere it is the bound of a chunk.
    if (rest.starts_with(R"({"_id")") && (i == 0 || before.ends_with(": ") || follows("with "))) return i;
  }
  return std::string_view::npos;
}

// nullopt: it may stay as it is.
std::optional<std::string> WithoutQuote(const MayShowValues& may_show, std::string_view place,
                                        std::string_view sentence) {
  const size_t begin = BeginOfQuote(sentence);
  if (begin == std::string_view::npos || may_show(place)) return std::nullopt;
  const std::string_view kept = sentence.substr(0, begin);
  return StrCat(kept, kept.empty() || kept.ends_with(' ') ? "" : ": ", "? (the details need the action find)");
}

void HideInSentences(const MayShowValues& may_show, std::string_view place, const FieldDescriptor* field,
                     Message* message) {
  const google::protobuf::Reflection& reflection = *message->GetReflection();
  if (!field->is_repeated()) {
    if (auto hidden = WithoutQuote(may_show, place, reflection.GetString(*message, field)))
      reflection.SetString(message, field, *std::move(hidden));
    return;
  }
  for (int i = 0; i < reflection.FieldSize(*message, field); ++i) {
    if (auto hidden = WithoutQuote(may_show, place, reflection.GetRepeatedString(*message, field, i)))
      reflection.SetRepeatedString(message, field, i, *std::move(hidden));
  }
}

}  // namespace

void HideQuotedValues(const MayShowValues& may_show, std::string_view place, Message* answer) {
  const auto* const type = answer->GetDescriptor();
  // These have no such sentences, and may be long. The reason of a block is an operator's own.
  if (type == v1::ListChunksResponse::descriptor() || type == v1::Chunk::descriptor() ||
      type == v1::QueryBlock::descriptor())
    return;
  if (const auto* const collection = dynamic_cast<const v1::Collection*>(answer)) place = collection->name();
  auto* const search = dynamic_cast<v1::ConfigureCollectionResponse*>(answer);
  if (search != nullptr && !search->duplicates().empty() && !may_show(place))
    std::ranges::fill(*search->mutable_duplicates(), document::ArrayBuilder().Finish());

  const google::protobuf::Reflection& reflection = *answer->GetReflection();
  std::vector<const FieldDescriptor*> fields;
  reflection.ListFields(*answer, &fields);
  for (const FieldDescriptor* const field : fields) {
    if (field->type() == FieldDescriptor::TYPE_STRING && std::ranges::count(kFieldsWithSentences, field->name()) > 0)
      HideInSentences(may_show, place, field, answer);
    if (field->type() != FieldDescriptor::TYPE_MESSAGE || field->is_map()) continue;
    if (!field->is_repeated()) HideQuotedValues(may_show, place, reflection.MutableMessage(answer, field));
    for (int i = 0; field->is_repeated() && i < reflection.FieldSize(*answer, field); ++i)
      HideQuotedValues(may_show, place, reflection.MutableRepeatedMessage(answer, field, i));
  }
}

absl::Status HideQuotedValues(const MayShowValues& may_show, std::string_view place, const absl::Status& error) {
  // These are about the request itself.
  if (absl::IsInvalidArgument(error) || absl::IsNotFound(error)) return error;
  const std::optional<std::string> message = WithoutQuote(may_show, place, MessageOf(error));
  if (!message) return error;
  absl::Status hidden = MakeStatus(error.code(), *message);
  error.ForEachPayload(
      [&hidden](absl::string_view url, const absl::Cord& payload) { hidden.SetPayload(url, payload); });
  return hidden;
}

}  // namespace terrane::proxy
