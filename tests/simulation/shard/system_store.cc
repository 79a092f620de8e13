#include "simulation/shard/system_store.h"

#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace terrane::simulation {
namespace {

// Has no document and no retry record in memory.
class ColdView final : public storage::ReadView {
 public:
  explicit ColdView(std::shared_ptr<const ReadView> view) : view_(std::move(view)) {}

  Position AppliedPosition() const override { return view_->AppliedPosition(); }
  absl::StatusOr<std::optional<std::string>> GetDocument(CopyId, std::string_view, std::string_view) const override {
    return absl::AbortedError("not in memory");
  }
  absl::StatusOr<std::optional<std::string>> GetRetry(CopyId, std::string_view, std::string_view, std::string_view,
                                                      int64_t) const override {
    return absl::AbortedError("not in memory");
  }
  absl::StatusOr<std::vector<storage::FoundRetry>> FindRetry(std::span<const CopyId> copies, std::string_view session,
                                                             int64_t statement) const override {
    return view_->FindRetry(copies, session, statement);
  }
  absl::StatusOr<std::optional<std::string>> GetState(std::string_view name) const override {
    return view_->GetState(name);
  }
  std::unique_ptr<storage::DocumentCursor> Documents(CopyId copy, const KeyRange& range, bool for_scan) const override {
    return view_->Documents(copy, range, for_scan);
  }
  std::unique_ptr<storage::DocumentCursor> DocumentsBackward(CopyId copy, const KeyRange& range) const override {
    return view_->DocumentsBackward(copy, range);
  }
  std::unique_ptr<storage::RetryCursor> RetriesOf(CopyId copy, std::string_view session, int64_t statement,
                                                  const KeyRange& range) const override {
    return view_->RetriesOf(copy, session, statement, range);
  }
  std::unique_ptr<storage::RetryCursor> Retries(CopyId copy, const KeyRange& range) const override {
    return view_->Retries(copy, range);
  }
  std::unique_ptr<storage::IndexCursor> IndexEntries(CopyId copy, uint32_t index, const KeyRange& values,
                                                     bool backward) const override {
    return view_->IndexEntries(copy, index, values, backward);
  }
  Position FirstOplogPosition() const override { return view_->FirstOplogPosition(); }
  absl::StatusOr<std::optional<std::string>> GetOplog(Position position) const override {
    return view_->GetOplog(position);
  }
  absl::StatusOr<std::unique_ptr<storage::OplogCursor>> Oplog(Position from) const override {
    return view_->Oplog(from);
  }

 private:
  const std::shared_ptr<const ReadView> view_;
};

}  // namespace

std::shared_ptr<const storage::ReadView> SimulatedStore::View(storage::CopyReferences references,
                                                              storage::Reach reach) {
  auto view = MemoryStore::View(std::move(references), reach);
  if (reach == storage::Reach::kDisk || !world_.Chance(20)) return view;
  world_.Probe("a request needed the disk");
  return std::make_shared<ColdView>(std::move(view));
}

}  // namespace terrane::simulation
