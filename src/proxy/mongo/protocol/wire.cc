#include "proxy/mongo/protocol/wire.h"

#include <algorithm>
#include <optional>

#include "common/base/crc32c.h"
#include "document/bytes.h"
#include "document/utf8.h"
#include "document/validate.h"
#include "proxy/mongo/protocol/compression.h"
#include "proxy/mongo/protocol/errors.h"

namespace terrane::mongo {
namespace {

using document::AppendLittle;
using document::LoadLittle;

constexpr int32_t kOpReply = 1;
constexpr int32_t kOpQuery = 2004;
constexpr int32_t kOpMsg = 2013;
constexpr uint32_t kChecksumPresent = 1;
constexpr uint32_t kMoreToCome = 2;
constexpr uint32_t kExhaustAllowed = 1U << 16;
constexpr uint32_t kUnknownRequiredFlags = 0xfffc;
constexpr size_t kMostSequences = 8;

// Removes a document or a sequence from the beginning of `rest`. Both begin with their size.
absl::StatusOr<std::string_view> TakeSized(std::string_view* rest) {
  const size_t size = LoadLittle<uint32_t>(*rest);
  if (size < 5 || size > rest->size()) {
    return InvalidArgument("a part of the message claims ", size, " bytes, but ", rest->size(), " are left");
  }
  const std::string_view taken = rest->substr(0, size);
  rest->remove_prefix(size);
  return taken;
}

absl::StatusOr<std::string_view> TakeName(std::string_view* rest) {
  const std::string_view name = rest->substr(0, rest->find('\0'));
  if (name.size() == rest->size() || !document::IsUtf8(name))
    return InvalidArgument("a name has no end, or is not UTF-8");
  rest->remove_prefix(name.size() + 1);
  return name;
}

void CheckBson(std::string_view bson, Request* request) {
  if (absl::Status bad = document::ValidateEnvelope(bson); !bad.ok()) {
    request->problem.Update(WithCode(std::move(bad), Code::kInvalidBson));
  }
}

// These fields of commands and statements hold documents, or values to compare with them.
constexpr std::string_view kFieldsWithData[] = {
    "filter",    "query",        "q",        "u",    "c",          "documents", "document", "update", "updateMods",
    "constants", "arrayFilters", "pipeline", "sort", "projection", "fields",    "let",      "min",    "max",
    "find",      "middle",       "bounds",   "o",    "o2"};

// All other texts may be names, which travel in strings of protobuf. Returns the path of one that is not UTF-8.
std::optional<std::string> FindBrokenName(std::string_view bson) {
  for (const Field& field : Fields(bson)) {
    if (!IsUtf8(field.name)) return std::string(field.name);
    if (field.name == "filemd5" || field.name == "comment") continue;
    if (!field.value.IsContainer()) {
      if (!document::HasOnlyUtf8(field.value)) return std::string(field.name);
    } else if (std::ranges::find(kFieldsWithData, field.name) == std::end(kFieldsWithData)) {
      if (const auto inner = FindBrokenName(field.value.AsDocument())) return StrCat(field.name, ".", *inner);
    }
  }
  return std::nullopt;
}

// For a command or a statement.
void CheckBsonAndNames(std::string_view bson, Request* request) {
  CheckBson(bson, request);
  if (!request->problem.ok()) return;
  if (const std::optional<std::string> path = FindBrokenName(bson))
    request->problem = Error(Code::kInvalidBson, "field '", *path, "' is not UTF-8");
}

absl::Status ReadSequence(std::string_view rest, Request* request) {
  if (request->sequences.size() == kMostSequences) return InvalidArgument("the message has too many sections");
  Sequence& sequence = request->sequences.emplace_back();
  TERRANE_ASSIGN_OR_RETURN(sequence.name, TakeName(&rest));
  while (!rest.empty() && request->problem.ok()) {
    TERRANE_ASSIGN_OR_RETURN(sequence.documents.emplace_back(), TakeSized(&rest));
    (sequence.name == "documents" ? CheckBson : CheckBsonAndNames)(sequence.documents.back(), request);
    if (sequence.documents.size() > kMaxStatements) {
      request->problem = Error(Code::kInvalidLength, sequence.name, " has more than ", kMaxStatements, " elements");
    }
  }
  return absl::OkStatus();
}

absl::Status ReadMsg(std::string_view message, Request* request) {
  const auto flags = LoadLittle<uint32_t>(message, kHeaderBytes);
  if ((flags & kUnknownRequiredFlags) != 0) return InvalidArgument("the message has unknown flags: ", flags);
  request->wants_answer = (flags & kMoreToCome) == 0;
  request->allows_more_answers = (flags & kExhaustAllowed) != 0;
  if ((flags & kChecksumPresent) != 0) {
    const auto checksum = LoadLittle<uint32_t>(message, message.size() - 4);
    message.remove_suffix(4);
    if (Crc32c(message) != checksum) return InvalidArgument("the message has a wrong checksum");
  }
  std::string_view rest = message.substr(kHeaderBytes + 4);
  while (!rest.empty()) {
    const auto kind = static_cast<uint8_t>(rest.front());
    rest.remove_prefix(1);
    TERRANE_ASSIGN_OR_RETURN(const std::string_view section, TakeSized(&rest));
    if (kind == 1) {
      TERRANE_RETURN_IF_ERROR(ReadSequence(section.substr(4), request));
    } else if (kind == 0 && request->command.empty()) {
      request->command = section;
    } else {
      return InvalidArgument("the message has a second command, or a section of an unknown kind");
    }
  }
  if (request->command.empty()) return InvalidArgument("the message has no command");
  CheckBsonAndNames(request->command, request);
  if (!request->problem.ok()) return absl::OkStatus();
  if (const auto database = FindDirect(request->command, "$db"); database && database->type() == Type::kString) {
    request->database = database->AsString();
  } else {
    request->problem = Error(Code::kMissingField, "the command needs the name of a database in $db");
  }
  return absl::OkStatus();
}

absl::Status ReadQuery(std::string_view message, Request* request) {
  constexpr std::string_view kCommands = ".$cmd";
  request->is_query = true;
  std::string_view rest = message.substr(kHeaderBytes + 4);
  TERRANE_ASSIGN_OR_RETURN(const std::string_view name, TakeName(&rest));
  rest.remove_prefix(std::min<size_t>(rest.size(), 8));  // how many to skip and to return
  TERRANE_ASSIGN_OR_RETURN(request->command, TakeSized(&rest));
  CheckBsonAndNames(request->command, request);
  if (!name.ends_with(kCommands)) {
    request->problem = Error(Code::kUnsupportedOpQueryCommand, "OP_QUERY can only carry commands; use a newer driver");
  }
  if (!request->problem.ok()) return absl::OkStatus();
  request->database = name.substr(0, name.size() - kCommands.size());
  if (const auto inner = FindDirect(request->command, "$query"); inner && inner->type() == Type::kDocument) {
    request->command = inner->AsDocument();
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<size_t> MessageSize(std::string_view header) {
  constexpr size_t kShortest = kHeaderBytes + 4 + 1 + kEmptyDocument.size();
  const size_t size = LoadLittle<uint32_t>(header);
  const auto operation = LoadLittle<int32_t>(header, 12);
  if (operation != kOpMsg && operation != kOpQuery && operation != kOpCompressed) {
    return InvalidArgument(
        "the message is neither OP_MSG nor OP_QUERY; the client may expect TLS, or speak another protocol");
  }
  if (size < kShortest || size > kMaxMessageBytes) {
    return InvalidArgument("the message has ", size, " bytes; expected ", kShortest, " to ", kMaxMessageBytes);
  }
  return size;
}

absl::StatusOr<Request> ParseRequest(std::string_view message) {
  TERRANE_ASSIGN_OR_RETURN(const size_t size, MessageSize(message));
  if (size != message.size()) return InvalidArgument("the message claims ", size, " bytes, but has ", message.size());
  if (IsCompressed(message)) return InvalidArgument("the message is compressed twice");
  Request request;
  request.id = LoadLittle<int32_t>(message, 4);
  TERRANE_RETURN_IF_ERROR(LoadLittle<int32_t>(message, 12) == kOpMsg ? ReadMsg(message, &request)
                                                                     : ReadQuery(message, &request));
  if (!request.problem.ok()) {
    request.command = kEmptyDocument;
    request.sequences.clear();
  }
  return request;
}

std::string MakeAnswer(const Request& request, int32_t id, std::string_view document, std::string_view first_field,
                       bool more_to_come) {
  const size_t size = kHeaderBytes + (request.is_query ? 20 : 5) + first_field.size() + document.size();
  std::string message;
  message.reserve(size);
  for (const int32_t word : {static_cast<int32_t>(size), id, request.id, request.is_query ? kOpReply : kOpMsg}) {
    AppendLittle(word, &message);
  }
  if (request.is_query) {
    // Flags, no cursor (two words), the position of the first document, the number of documents.
    for (const int32_t word : {8, 0, 0, 0, 1}) AppendLittle(word, &message);
  } else {
    AppendLittle(more_to_come ? kMoreToCome : 0U, &message);
    message.push_back('\0');  // a section of kind 0
  }
  AppendLittle(static_cast<int32_t>(first_field.size() + document.size()), &message);
  message.append(first_field).append(document.substr(sizeof(int32_t)));
  return message;
}

}  // namespace terrane::mongo
