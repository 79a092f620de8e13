// Checks that each batch of a search shows one moment. It does not look at hybrid times.
//
// The shards' logs give the versions of each document. A moment is a choice of one version for each. For a batch, there must be
// a moment in which the batch is exactly the matches between its two places, and which has:
//   1. each write that was acknowledged before the batch was asked for;
//   2. each commit whole or not at all;
//   3. with each write, those that its client or its proxy had seen acknowledged,
//      and those that were acknowledged more than the clocks' offset before it began;
//   4. all that the search's previous batch must have had.
// Only the first holds for a batch that has taken a second.
//
// Each condition can only demand later versions. So the ledger advances the documents until all are met, or a version is missing.
#pragma once

#include <array>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "simulation/moments/system_moments_documents.h"
#include "simulation/system_world.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::simulation {

class MomentsLedger {
 public:
  struct Batch {
    std::string kind;  // for messages
    MomentQuery query;
    Time asked{0};
    Time answered{0};
    std::vector<DocumentVersion> shown;
    std::optional<int64_t> count;  // instead of `shown`
    // It has all matches in this span of places.
    int64_t after = std::numeric_limits<int64_t>::min();
    int64_t up_to = std::numeric_limits<int64_t>::max();
    std::optional<size_t> previous;  // of the same search
  };

  MomentsLedger(World* world, Time clock_offset);

  // Returns the number of the write. Witnesses are clients and proxies.
  int64_t BeginWrite(const std::vector<std::string>& witnesses);
  // The write is sent again, through another proxy.
  void ForgetWitness(int64_t write, const std::string& witness) { WriteAt(write).seen.erase(witness); }
  // The write whose version this write may delete. 0: there is none, or another write may delete it.
  int64_t ReserveDeletion(int64_t write, size_t document);
  void Acknowledged(int64_t write, const std::vector<std::string>& witnesses);
  // Returns the number of the batch.
  size_t Answered(Batch batch);
  size_t batches() const { return batches_.size(); }

  // An entry with changes, or one that resolves them, has taken effect.
  void Applied(const std::string& shard, const v1::ShardEntry& entry);
  // A batch may show a commit before all logs have it, so all are judged now.
  void CheckAtEnd();

 private:
  using Moment = std::array<size_t, kMomentDocuments>;  // indexes into `versions_`
  enum Rule : size_t { kAcknowledged, kWholeCommits, kSeenByWriter, kLongBefore, kAfterPrevious, kRules };

  struct Write {
    Time began{0};
    std::map<std::string, size_t> seen;  // by witness: how many of its acknowledgements
    Moment own{};                        // the versions that it has made
  };
  // In their order.
  struct Acknowledgements {
    std::vector<int64_t> writes;
    std::vector<Time> times;
    std::vector<Moment> of_first;  // by number of writes; filled at the end

    const Moment& Before(Time time) const;
  };
  // The earliest moment, or a document that has no fitting version.
  struct Fit {
    Moment moment{};
    std::optional<size_t> misfit;
  };
  using Parts = google::protobuf::RepeatedPtrField<v1::WriteEntry>;

  Write& WriteAt(int64_t number) { return writes_.at(static_cast<size_t>(number)); }
  const Write& WriteAt(int64_t number) const { return writes_.at(static_cast<size_t>(number)); }
  void Land(const v1::WriteEntry& part, uint64_t time);
  void SumUp(Acknowledgements* acknowledgements) const;
  Moment NeedsOf(const Write& write, Rule rule) const;
  // `fits` says whether the batch could be what it is if a document had this version.
  template <typename Fits>
  Fit Advance(Moment moment, const Batch& batch, Rule rule, Fits fits) const;
  Fit FitCount(const Moment& least, const Batch& batch, Rule rule) const;
  Fit FitDocuments(const Moment& least, const Batch& batch, Rule rule) const;
  bool WasShownBefore(const Batch& batch, size_t document) const;
  void Judge(size_t number);

  World& world_;
  const Time clock_offset_;
  std::vector<Write> writes_{1};
  std::array<std::vector<DocumentVersion>, kMomentDocuments> versions_;
  std::map<std::pair<size_t, int64_t>, int64_t> deletions_;  // by document and the write of its version
  std::map<std::pair<std::string, std::string>, std::map<uint32_t, Parts>> prepared_;  // by shard, attempt and piece
  Acknowledgements all_;
  std::map<std::string, Acknowledgements> witnessed_;
  std::vector<Batch> batches_;

  // Filled at the end.
  std::array<std::array<std::vector<Moment>, kMomentDocuments>, kRules> needs_;  // by rule, document and version
  std::vector<Moment> moments_;                                                  // by batch: the earliest
};

}  // namespace terrane::simulation
