// Computes what changes of documents and retry records do to digests, indexes and change streams. It writes nothing, so it can
// run on several threads.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "shard/state/effect_source.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::shard {

inline bool WritesDocument(const terrane::v1::Change& change) {
  return change.deleted() || !change.document().empty();
}

// For the oplog. The targets of moves read it, and these fields say nothing about their copies.
inline void ClearHints(terrane::v1::Change* change) {
  change->clear_added();
  change->clear_replaced();
  change->clear_new_id();
}

struct ChangeEffect {
  // Given:
  CopyId copy;
  terrane::v1::Change* change = nullptr;    // a patch is replaced by its document
  terrane::v1::ChangeNote* note = nullptr;  // is filled; only for the write of a client

  // Computed:
  uint64_t name = 0;  // of the document, as its latch has it
  ChunkDigest difference;
  std::vector<IndexEdit> edits;
  bool had_document = false;
  std::optional<std::string> old;  // that document, unless the history does not need it or memory is short
  bool had_retry = false;
  std::string session;  // this and the next: of the retry record
  int64_t statement = 0;
};

// The changes take effect in this order, so one may build on an earlier one. kAborted: a patch does not fit its document.
absl::Status ComputeEffects(const EffectSource& source, std::span<ChangeEffect> effects);

}  // namespace terrane::shard
