// MongoDB as a side of the cutover.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "tools/cutover/mongodb/marker.h"
#include "tools/cutover/mongodb/side.h"

namespace terrane::cutover::mongodb {

// Reads see what a majority has, up to at least the time of ReadAfter.
class MongodbSide final : public Side {
 public:
  // All outlive it. Without the last two, it only reads. `impatient` gives up on an answer after about a second.
  MongodbSide(Deployment mongodb, const Plan& plan, Marker* marker = nullptr, MongoConnection* impatient = nullptr)
      : mongodb_(mongodb), plan_(plan), marker_(marker), impatient_(impatient) {}

  void ReadAfter(int64_t cluster_time) { time_ = std::max(time_.load(), cluster_time); }

  const char* name() const override { return kMongodb; }
  absl::StatusOr<Catalog> ReadCatalog() override;
  absl::StatusOr<int64_t> Estimate(const Schema& schema) override;
  absl::StatusOr<int64_t> EstimateBytes(const Schema& schema) override;
  absl::Status Probe(const Schema& schema) override;
  absl::StatusOr<std::vector<Range>> Split(const Schema& schema, int64_t most) override;
  absl::StatusOr<bool> Scan(const Schema& schema, Content content, MonotonicTime end, Range* range,
                            const Take& take) override;
  absl::StatusOr<std::optional<Documents>> Read(const Schema& schema, Content content,
                                                std::span<const document::Value> ids) override;

  // mongodb_series.cc
  absl::Status ScanSorted(const Schema& schema, const std::string& filter, const std::string& sort, int64_t limit,
                          const Take& take) override;
  // The measurements that may share a bucket with the newest one. Gives up after some seconds.
  absl::StatusOr<int64_t> CountNewest(const Schema& schema);

  // mongodb_writes.cc
  absl::Status Write(const Schema& schema, std::vector<DocumentWrite>* writes) override;
  absl::Status Create(const Schema& like) override;
  absl::Status Adopt(const Schema&) override { return absl::OkStatus(); }
  absl::Status Drop(const Schema& schema) override;
  absl::Status Rename(const Schema& schema, const std::string& to) override;
  absl::Status Configure(const Schema& schema, const v1::CollectionOptions& changed) override;
  absl::Status BuildIndexes(const Schema& schema, const std::vector<v1::Index>& indexes) override;
  absl::Status ChangeIndex(const Schema& schema, const v1::IndexChange& change) override;
  absl::Status DropIndex(const Schema& schema, const std::string& name) override;

 private:
  document::Builder Find(const Schema& schema, Content content) const;
  absl::Status WritePart(const Schema& schema, std::span<DocumentWrite* const> part);
  absl::Status WriteMeasurements(const Schema& schema, std::vector<DocumentWrite>* writes);
  absl::Status SendMeasurements(const Schema& schema, std::span<DocumentWrite* const> part);
  // Adds the fields of collMod for a time series or a clustered collection.
  static void AppendChangesOfKind(const v1::CollectionOptions& changed, document::Builder* command);
  absl::Status Define(std::string_view database, const document::Builder& command);

  const Deployment mongodb_;
  const Plan& plan_;
  Marker* const marker_;
  MongoConnection* const impatient_;
  std::atomic<int64_t> time_ = 0;
};

}  // namespace terrane::cutover::mongodb
