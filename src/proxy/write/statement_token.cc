#include "proxy/write/statement_token.h"

#include <algorithm>
#include <utility>

#include "cluster/routing/range_proto.h"
#include "cluster/routing/resume_key.h"
#include "common/base/crc32c.h"
#include "common/base/status.h"
#include "common/base/units.h"
#include "net/rpc/retry_id_lifetime.h"
#include "proxy/route/replaced.h"
#include "terrane/v1/statement_token.pb.h"

namespace terrane::proxy {
namespace {

// Returns the first range that contains `key` or a greater key. `ranges` are in key order.
std::vector<KeyRange>::const_iterator FirstFrom(const std::vector<KeyRange>& ranges, std::string_view key) {
  return std::partition_point(ranges.begin(), ranges.end(),
                              [key](const KeyRange& range) { return range.max && *range.max <= key; });
}

// Adds the ranges of the statement's plan that lie in `left`.
void AddPieces(const WalkPiece& left, const FilterPlan& plan, std::deque<WalkPiece>* pieces) {
  for (auto range = FirstFrom(plan.ranges, left.range.min); range != plan.ranges.end(); ++range) {
    if (left.range.max && range->min >= *left.range.max) return;
    WalkPiece piece{range->Intersect(left.range), "", nullptr};
    if (piece.range.min == left.range.min) piece.resume = left.resume;
    if (!plan.range_filters.empty()) piece.filter = plan.range_filters[range - plan.ranges.begin()];
    pieces->push_back(std::move(piece));
  }
}

absl::StatusOr<WalkPiece> PieceOf(const v1::StatementRange& left) {
  WalkPiece piece{routing::FromProto(left.range()), left.resume(), nullptr};
  if (!left.resume().empty()) {
    const auto key = routing::DecodeResume(left.resume());
    if (!key) return InvalidArgument("the resume key is invalid");
    piece.range.min = key->shard_key;
  }
  if (piece.range.Empty()) return InvalidArgument("a range is empty");
  return piece;
}

}  // namespace

uint32_t ChecksumOf(const v1::WriteStatement& statement) {
  const std::string options =
      StrCat(static_cast<int>(statement.kind()), statement.upsert() ? "u" : "-", statement.filter().size(), ":");
  return Crc32c(statement.update(), Crc32c(statement.filter(), Crc32c(options)));
}

std::deque<WalkPiece> Joined(std::deque<WalkPiece> pieces, const std::vector<KeyRange>& ranges) {
  std::sort(pieces.begin(), pieces.end(),
            [](const WalkPiece& a, const WalkPiece& b) { return a.range.min < b.range.min; });
  std::deque<WalkPiece> joined;
  for (WalkPiece& piece : pieces) {
    if (!joined.empty() && piece.resume.empty()) {
      KeyRange& last = joined.back().range;
      const auto next = FirstFrom(ranges, last.max.value_or(piece.range.min));
      if (last.max == piece.range.min || next == ranges.end() || next->min >= piece.range.min) {
        last.max = std::move(piece.range.max);
        continue;
      }
    }
    joined.push_back({std::move(piece.range), std::move(piece.resume), nullptr});
  }
  return joined;
}

std::string TokenOf(CollectionId collection, const Write& write, const StatementProgress& progress, WallTime now) {
  v1::StatementToken token;
  token.set_collection_id(collection.value());
  token.set_statement(write.checksum);
  *token.mutable_retry() = progress.retry;
  token.set_made_ms(now.count());
  token.set_began_ms(progress.began.count());
  token.set_matched(progress.counts.matched());
  token.set_modified(progress.counts.modified());
  token.set_deleted(progress.counts.deleted());
  token.set_failed(progress.failed);
  token.set_now_ms(progress.now_ms);
  const auto add = [&token](const WalkPiece& piece) {
    v1::StatementRange* left = token.add_left();
    routing::ToProto(piece.range, left->mutable_range());
    left->set_resume(piece.resume);
    if (!piece.resume.empty()) left->mutable_range()->clear_min();  // the resume key contains it
  };
  std::deque<WalkPiece> pieces = progress.left;
  if (progress.failed) {  // this piece stays the first one
    add(pieces.front());
    pieces.pop_front();
  }
  for (const WalkPiece& piece : Joined(std::move(pieces), write.plan.ranges)) add(piece);
  return token.SerializeAsString();
}

absl::StatusOr<StatementProgress> ResumeStatement(const std::string& token_bytes, CollectionId collection,
                                                  const Write& write, bool first_use, WallTime now) {
  v1::StatementToken token;
  if (!token.ParseFromString(token_bytes) || token.left().empty()) {
    return InvalidArgument("resume_token: it is not from UpdateMany or DeleteMany");
  }
  if (token.collection_id() != collection.value()) {
    return InvalidArgument("resume_token: it belongs to another collection");
  }
  if (token.statement() != write.checksum) {
    return InvalidArgument("resume_token: it belongs to a statement with another filter or update");
  }
  const WallTime age = now - WallTime(token.made_ms());
  if (age > rpc::kRetryIdProtects && !first_use) {
    return FailedPrecondition("resume_token: it was made ", FormatMillis(static_cast<double>(age.count())),
                              " ago. After ", rpc::kRetryIdProtects.count(),
                              " minutes it is valid only if it was never used before, and the request says so "
                              "(first_use)");
  }
  StatementProgress progress{token.retry(), token.now_ms(), WallTime(token.began_ms())};
  for (const v1::StatementRange& left : token.left()) {
    absl::StatusOr<WalkPiece> piece = PieceOf(left);
    if (!piece.ok()) return Annotate(piece.status(), "resume_token: it is damaged");
    AddPieces(*piece, write.plan, &progress.left);
  }
  if (progress.left.empty()) return InvalidArgument("resume_token: it is damaged");
  progress.counts.set_matched(token.matched());
  progress.counts.set_modified(token.modified());
  progress.counts.set_deleted(token.deleted());
  progress.failed = token.failed();
  return progress;
}

bool IsTokenOf(const std::string& token_bytes, CollectionId collection) {
  v1::StatementToken token;
  return collection.value() != 0 && token.ParseFromString(token_bytes) && token.collection_id() == collection.value();
}

absl::StatusOr<StatementProgress> RestartStatement(const std::string& token_bytes, const Write& write, WallTime now) {
  v1::StatementToken token;
  if (!token.ParseFromString(token_bytes) || token.statement() != write.checksum)
    return InvalidArgument("resume_token: it belongs to a statement with another filter or update");
  StatementProgress progress{token.retry(), token.now_ms(), WallTime(token.began_ms())};
  if (now - progress.began > rpc::kRetryIdProtects) return TooOldToBeginAgain();
  progress.left = PiecesOf(write.plan);
  return progress;
}

}  // namespace terrane::proxy
