// What the oplog says about a change for the sake of change streams, and how they read it. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "terrane/v1/changes.pb.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

// `old` is the document before the change, and `pattern` the collection's shard key.
void FillNote(const terrane::v1::Change& change, const std::optional<std::string>& old, std::string_view pattern,
              terrane::v1::ChangeNote* note);

// Moves kind, key, document and description into `out`. The note must say that something has changed.
void TakeChange(terrane::v1::Change* change, terrane::v1::ChangeNote* note, bool full_document,
                terrane::v1::ShardChange* out);

}  // namespace terrane::shard
