// The messages of MongoDB's wire protocol: OP_MSG, and OP_QUERY with OP_REPLY for the handshake and old drivers. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace terrane::mongo {

inline constexpr size_t kHeaderBytes = 16;
inline constexpr int32_t kMaxMessageBytes = 48'000'000;
inline constexpr int32_t kMaxStatements = 100'000;  // of one write

// Documents that travel beside the command. They mean the same as an array of this name in it.
struct Sequence {
  std::string_view name;
  std::vector<std::string_view> documents;
};

// Refers to the bytes of the message.
struct Request {
  int32_t id = 0;
  bool is_query = false;  // it came as OP_QUERY
  bool wants_answer = true;
  bool allows_more_answers = false;
  // Not OK: the message is whole, but its content is wrong. The client gets this error, and the command is empty.
  absl::Status problem;
  std::string_view command;  // valid BSON, like all documents here
  std::string_view database;
  std::vector<Sequence> sequences;
};

// The size of the message that begins with these kHeaderBytes. An error means that the connection must be closed.
absl::StatusOr<size_t> MessageSize(std::string_view header);

// Reads a whole message, after Decompress. An error means that the connection must be closed.
absl::StatusOr<Request> ParseRequest(std::string_view message);

// The message that answers the request with this document. `first_field` is an element that goes before its own.
std::string MakeAnswer(const Request& request, int32_t id, std::string_view document, std::string_view first_field = {},
                       bool more_to_come = false);

}  // namespace terrane::mongo
