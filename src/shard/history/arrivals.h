// The chunks that have come from other shards, and which of their old versions this shard has inherited. Pure.
//
// While snapshots outside of transactions are in use, each replica copies all old versions during the move (copy_rounds.h).
// Otherwise the new owner asks when the first snapshot needs it, so a move costs nothing if none is open across it. It gets
// all changes of the last seconds, which serve the usual transactions together. For an older snapshot it gets only the
// versions of that time, so no more than the chunk's size.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "shard/history/copy_rounds.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

class Arrivals {
 public:
  static constexpr std::chrono::seconds kInheritedWhole{10};

  // The former owner of a chunk.
  struct Source {
    std::string shard;
    CopyId copy;
    Position fence;
    bool answers_ahead = false;  // it knows CopyRounds
  };
  // A chunk that is on its way.
  struct Import {
    CollectionId collection;
    KeyRange range;
    CopyId copy;    // on this shard
    Source source;  // without a fence
  };
  // A page to ask for.
  struct Want {
    std::string shard;
    terrane::v1::ReadHistoryRequest request;
    bool is_urgent = true;  // a snapshot may wait for it
  };
  struct Question {
    CollectionId collection;
    const KeyRange& range;
    uint64_t time = 0;
    uint64_t before = UINT64_MAX;  // set if a later owner asks: arrivals after its own do not count
    bool needs_each = false;       // each change after `time`, and not only the first of each document
  };
  struct Answer {
    uint64_t horizon = 0;  // changes up to this time may be missing
    bool is_wanted = false;
    bool must_wait = false;  // for what is wanted
  };

  // Replaces the list of these chunks.
  void SetImports(std::vector<Import> imports);
  std::vector<Import> Imports() const;
  // Null: the chunk is not on its way.
  const CopyRounds* RoundsOfImport(CollectionId collection, const KeyRange& range) const;
  // Without a source, nothing can be inherited. It may be known already.
  void Add(CollectionId collection, const KeyRange& range, uint64_t time, std::optional<Source> source);
  // Forgets the arrivals before `time`. Returns the time of the last of them, or 0.
  uint64_t ForgetBefore(uint64_t time);
  // Whether a chunk of the collection has come after `time`.
  bool AnyAfter(CollectionId collection, uint64_t time) const;

  // How far back the history of the range reaches for a snapshot. This shard has its own changes after `own_horizon`.
  Answer Ask(const Question& question, uint64_t own_horizon);
  std::vector<Want> Wanted(uint64_t page_bytes) const;
  // The page is stored, and has had so many bytes. CHUNK_MOVING changes nothing. After another error, snapshots fail until a
  // page has come.
  void NoteAnswer(const Want& want, const absl::StatusOr<terrane::v1::ChunkHistory>& page, uint64_t bytes);
  // Call it each second. `first_needed`: the earliest time of a snapshot, if they are in use.
  void Tick(std::optional<uint64_t> first_needed);

  void Save(terrane::v1::SavedHistory* saved) const;
  // Adds the arrivals up to `time`. The disk has the versions that `saved` describes.
  void Load(const terrane::v1::SavedHistory& saved, uint64_t time);

 private:
  struct Arrival {
    uint64_t AllAfter() const;
    bool Serves(uint64_t snapshot) const;

    KeyRange range;
    uint64_t time = 0;
    std::optional<Source> source;
    uint64_t horizon = 0;
    std::set<uint64_t> inherited;  // this field and the next: times of requests
    std::vector<uint64_t> wanted;
    std::string resume;  // of the first wanted one
    bool has_failed = false;
    std::optional<CopyRounds> rounds;
  };
  struct Coming {
    Import import;
    CopyRounds rounds;
  };

  Arrival* Find(CollectionId collection, uint64_t time);
  // Null: the rounds of this request are no longer known.
  CopyRounds* RoundsOf(const terrane::v1::ReadHistoryRequest& request);
  static void AskOne(Arrival* arrival, const Question& question, Answer* answer);

  std::map<CollectionId, std::deque<Arrival>> arrivals_;  // the oldest first; none is empty
  uint64_t oldest_ = UINT64_MAX;
  std::vector<Coming> coming_;
};

}  // namespace terrane::shard
