// The format of frames. A connection begins with a preamble of the client and a greeting of the server, 8 bytes each.
// Then both send frames: a header of 24 bytes, and a payload of at most 64 KiB. A longer message travels in several
// frames, between those of other calls.
//
// All numbers are little-endian. The format is sent between different versions of the programs.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "absl/status/status.h"

namespace terrane::frames {

// The last byte is the version of the format. An HTTP/2 connection begins with "PRI ", one with TLS with 0x16, so a
// server can tell them apart.
inline constexpr std::string_view kPreamble("TERRANE\1", 8);      // frames follow
inline constexpr std::string_view kTlsPreamble("TERRANT\1", 8);   // a TLS handshake follows, then frames
inline constexpr std::string_view kFeedPreamble("TERRAFE\1", 8);  // this one and the next: for a feed (feed.h)
inline constexpr std::string_view kTlsFeedPreamble("TERRAFT\1", 8);
inline constexpr std::string_view kGreeting("terrane\1", 8);  // encrypted if the client asked for TLS

inline constexpr size_t kHeaderBytes = 24;
inline constexpr size_t kPieceBytes = size_t{64} * 1024;           // of a payload
inline constexpr size_t kMessageBytes = size_t{64} * 1024 * 1024;  // of all payloads of a message together

enum class Kind : uint8_t {
  kRequest = 1,
  kAnswer = 2,   // the payload is the response
  kError = 3,    // the payload is a FrameError
  kRefusal = 4,  // the server is shutting down and has not begun the request; no payload
  kCancel = 5,   // the client no longer waits for the call; no payload
  kToken = 6,    // the payload is the token of a login, for all later requests of the connection; there is no answer
};
// As the method of a kToken: the payload is the cluster of the calling node. An older server takes it for a token, which it
// does not check in the requests of proxies.
inline constexpr uint16_t kNamesCluster = 1;

struct Header {
  Kind kind = Kind::kRequest;
  bool more = false;    // another frame continues this message
  uint16_t method = 0;  // of a request (net/frames/methods.h)
  uint32_t call = 0;    // chosen by the client, different from those of its other running calls
  uint32_t bytes = 0;   // of the payload
  // Requests: how many milliseconds the client waits; 0: without limit. Answers: how often the request was sent again.
  uint32_t number = 0;
  uint64_t time = 0;  // the greatest hybrid time that the sender knows; 0: none
};

void PutHeader(const Header& header, char* to);
// nullopt: this is no header.
std::optional<Header> TakeHeader(const char* from);

// The payload of kError. All payloads of the status travel with it.
std::string EncodeError(const absl::Status& status);
absl::Status DecodeError(std::string_view payload);

}  // namespace terrane::frames
