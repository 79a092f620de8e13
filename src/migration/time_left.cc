#include "migration/time_left.h"

#include <algorithm>

namespace terrane::migration {
namespace {

// The work for one byte of documents.
constexpr double kWorkOfHashing = 0.5;
constexpr double kWorkOfScanning = 0.3;
// To sort, write and prove an index entry of usual size.
constexpr double kWorkOfAnEntry = 120;
// What the other work reaches at least, if only a limit or the source has held the copy back.
constexpr double kUnlimitedBytesPerSecond = 100e6;
// A governor begins at its least rate. Until it has found the pace, an estimate would be several times too long.
constexpr double kSecondsToFindThePace = 8;
// The rate comes from so many of the latest copies of each turn.
constexpr uint32_t kRatedCopies = 4;

struct BatchSums {
  double usual_bytes = 0;  // of a chunk
  double documents_per_byte = 0;
  double rate_of_one = 0;  // over the latest copies
  double rated_seconds = 0;
  double hash_rate_of_one = 0;  // of the latest move that has hashed
  bool is_limited = false;
  bool is_governed = false;
  bool is_held_only_by_source = true;
};

BatchSums SumsOf(std::span<const MoveWork> batch, uint32_t turns) {
  BatchSums sums;
  double sized = 0;
  uint32_t rated = 0;
  double rated_bytes = 0;
  double copied = 0;
  for (size_t i = batch.size(); i > 0; --i) {
    const MoveWork& move = batch[i - 1];
    sized += move.bytes > 0 ? 1 : 0;
    sums.usual_bytes += move.bytes;
    copied += move.copied_bytes;
    sums.documents_per_byte += move.copied_documents;
    // A hash shares the governor's budget with the indexes. Later hashes will have it for themselves.
    if (sums.hash_rate_of_one == 0 && move.indexes == 0) sums.hash_rate_of_one = move.hashed_bytes_per_s;
    if (move.bytes_per_s == 0 || rated >= kRatedCopies * turns) continue;
    ++rated;
    const double bytes = std::max(move.stage < Stage::kCatchingUp ? move.copied_bytes : move.bytes, 1.0);
    rated_bytes += bytes;
    sums.rated_seconds += bytes / move.bytes_per_s;
    sums.is_governed = sums.is_governed || move.is_governed;
    sums.is_limited = sums.is_limited || move.is_limited;
    sums.is_held_only_by_source = sums.is_held_only_by_source && move.is_held_only_by_source;
  }
  sums.usual_bytes /= std::max(sized, 1.0);
  sums.documents_per_byte /= std::max(copied, 1.0);
  if (rated > 0) sums.rate_of_one = rated_bytes / sums.rated_seconds;
  return sums;
}

}  // namespace

double SecondsLeft(std::span<const MoveWork> batch, size_t own, uint32_t turns) {
  if (batch[own].stage > Stage::kVerifying || batch[own].stands_still) return 0;
  turns = std::clamp<uint32_t>(turns, 1, static_cast<uint32_t>(batch.size()));
  const BatchSums sums = SumsOf(batch, turns);
  const double copy_rate = sums.rate_of_one * turns;
  const double rate = sums.is_limited ? std::max(copy_rate, kUnlimitedBytesPerSecond) : copy_rate;
  const double hash_rate = sums.hash_rate_of_one > 0 ? sums.hash_rate_of_one * turns : rate / kWorkOfHashing;
  const bool has_pace = copy_rate > 0 && (!sums.is_governed || sums.rated_seconds >= kSecondsToFindThePace * turns);
  const auto seconds = [](double work, double per_s) { return per_s > 0 ? work / per_s : 0; };

  double to_copy = 0;
  double all_bytes = 0;
  double waiting_hashes = 0;  // bytes of the moves that have not begun to hash, until the own one ends
  double first_hashes = 0;    // those of them that are hashed beside the indexes
  double hashing_seconds = 0;
  double index_seconds = 0;
  double index_progress = 0;
  int indexes = batch[own].indexes;
  const size_t end_of_turn = batch[own].stage == Stage::kVerifying ? own + 1 : (own / turns + 1) * turns;
  for (size_t i = 0; i < batch.size(); ++i) {
    const MoveWork& move = batch[i];
    const double bytes = move.bytes > 0 ? move.bytes : sums.usual_bytes;
    all_bytes += bytes;
    if (move.stage < Stage::kCatchingUp) {
      if (move.stands_still || !has_pace) return 0;
      to_copy += std::max(0.0, bytes - move.copied_bytes);
    }
    if (move.stage >= Stage::kVerifying) indexes = std::min(indexes, move.indexes);
    index_seconds = std::max(index_seconds, move.index_seconds_left);
    if (move.index_seconds_left > 0) index_progress = std::max(index_progress, move.index_progress);
    if (i >= end_of_turn || move.stage > Stage::kVerifying) continue;
    if (move.hashed_bytes == 0) waiting_hashes += bytes;
    if (i < turns && sums.is_held_only_by_source) first_hashes = waiting_hashes;
    hashing_seconds = std::max(hashing_seconds, move.hash_seconds_left);
  }
  const double index_work = all_bytes * (kWorkOfScanning + kWorkOfAnEntry * indexes * sums.documents_per_byte);
  const double alone = seconds((1 - index_progress) * index_work,
                               sums.is_held_only_by_source ? std::max(rate, kUnlimitedBytesPerSecond) : rate);
  if (index_seconds == 0 && indexes > 0) index_seconds = alone;
  // Beside a hash, the indexes are slower than they will be after it.
  if (hashing_seconds > 0 && alone > 0) index_seconds = std::min(index_seconds, hashing_seconds + alone);
  return seconds(to_copy, copy_rate) + std::max({hashing_seconds, index_seconds, seconds(first_hashes, hash_rate)}) +
         seconds(waiting_hashes - first_hashes, hash_rate);
}

}  // namespace terrane::migration
