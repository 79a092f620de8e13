// Removes documents, keys, filters and secrets from what goes into a bug report. Pure.
//
// Only fields that are listed here keep their text, so a new field is hidden until it is listed. Names of collections,
// shards and hosts stay.
#pragma once

#include <google/protobuf/message.h>

#include <string>
#include <string_view>

namespace terrane::health {

// A sentence of Terrane up to the place where it may begin to quote data, which becomes "?".
std::string WithoutValues(std::string_view sentence);

// A line of common/runtime/logging.h. Texts become "?"; of a status, the code stays.
std::string RedactLogLine(std::string_view line);

// Clears all bytes, and replaces texts by "?", also in the messages within.
void Redact(google::protobuf::Message* message);

}  // namespace terrane::health
