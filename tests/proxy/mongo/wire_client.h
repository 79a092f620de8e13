// Speaks the wire protocol byte by byte, so that tests can send what no driver would. It shares no code with the gateway.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "net/frames/stream.h"
#include "net/frames/tls.h"

namespace terrane::mongo {

// BSON of extended JSON, in which ' stands for ".
std::string Bson(std::string_view json);
// The reverse.
std::string Json(std::string_view bson);

std::string Int32Bytes(size_t value);
std::string WithHeader(int operation, std::string_view body);
// A section of kind 0. Adds {$db: "t"} unless the command names a database.
std::string CommandSection(std::string_view command);
std::string SequenceSection(std::string_view name, std::string_view documents);
std::string OpMsg(std::string_view sections, uint32_t flags = 0);
std::string OpQuery(std::string_view collection, std::string_view command);

// Blocks; gives up when the server is silent for a minute.
class WireClient {
 public:
  // `address`: 127.0.0.1:port
  explicit WireClient(const std::string& address, const frames::Tls* tls = nullptr);

  // False: the connection is closed.
  bool Send(std::string_view bytes);
  // The document of the next answer. nullopt: the connection is closed.
  std::optional<std::string> Receive();
  // Sends a command in JSON and returns the answer in BSON, or {closed: true}.
  std::string Call(std::string_view json);
  // The same with an answer in JSON.
  std::string Run(std::string_view json) { return Json(Call(json)); }

 private:
  bool Wait();
  bool ReadUpTo(size_t size, std::string* bytes);

  frames::Stream stream_;
};

}  // namespace terrane::mongo
