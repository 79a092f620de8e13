#include "backup/backup_changes.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "backup/backup_archive.h"
#include "backup/base_recorder.h"
#include "backup/change_reader.h"
#include "common/base/hybrid_clock.h"
#include "document/value.h"

namespace terrane::tools {
namespace {

constexpr size_t kChangeFileBytes = size_t{16} << 20;
constexpr int64_t kWaitForChangesMs = 1;

// Empty if the field is missing or has another type.
std::string_view PartOfEvent(std::string_view event, std::string_view path, document::Type type) {
  const std::optional<document::ValueView> value = document::FindField(event, path);
  if (!value || value->type() != type) return "";
  return type == document::Type::kString ? value->AsString() : value->AsDocument();
}

std::string CollectionOfEvent(std::string_view event, std::string_view field) {
  const std::string_view names = PartOfEvent(event, field, document::Type::kDocument);
  if (names.empty()) return "";
  return StrCat(PartOfEvent(names, "db", document::Type::kString), ".",
                PartOfEvent(names, "coll", document::Type::kString));
}

absl::Status AddArchivedChange(const v1::ChangeEvent& event, v1::ArchivedChanges* file) {
  const std::string_view type = PartOfEvent(event.document(), "operationType", document::Type::kString);
  if (type == "dropDatabase") return absl::OkStatus();  // each of its collections has had an event
  v1::ArchivedChange change;
  change.set_time(event.time());
  change.set_collection_id(event.collection_id());
  change.set_collection(CollectionOfEvent(event.document(), "ns"));
  change.set_key(std::string(PartOfEvent(event.document(), "documentKey", document::Type::kDocument)));
  bool known = false;
  if (type == "insert" || type == "update" || type == "replace") {
    change.set_kind(type == "insert" ? v1::ArchivedChange::INSERT : v1::ArchivedChange::REPLACE);
    change.set_document(std::string(PartOfEvent(event.document(), "fullDocument", document::Type::kDocument)));
    known = !change.key().empty() && !change.document().empty();
  } else if (type == "delete") {
    change.set_kind(v1::ArchivedChange::DELETE);
    known = !change.key().empty();
  } else if (type == "drop") {
    change.set_kind(v1::ArchivedChange::DROP);
    known = true;
  } else if (type == "rename") {
    change.set_kind(v1::ArchivedChange::RENAME);
    change.set_renamed_to(CollectionOfEvent(event.document(), "to"));
    known = !change.renamed_to().empty();
  }
  if (!known || change.collection_id() == 0 || change.collection().empty()) {
    return FailedPrecondition("the cluster has sent a change '", type, "' of '", change.collection(),
                              "' that this program cannot archive: use the version of the cluster");
  }
  *file->add_changes() = std::move(change);
  return absl::OkStatus();
}

class ChangeArchiver {
 public:
  ChangeArchiver(client::Client* client, ArchiveWriter* archive, v1::ArchivedBase base, const client::CallOptions* call)
      : client_(*client), call_(*call), recorder_(client, archive, std::move(base), call) {}

  absl::Status Run(const std::function<absl::Status(int64_t)>& stored) {
    TERRANE_ASSIGN_OR_RETURN(const int64_t now_ms, recorder_.SaveCatalog());
    v1::ReadChangesRequest request;
    request.set_resume_token(recorder_.base().resume_token());
    request.set_full_document(true);
    request.set_max_wait_ms(kWaitForChangesMs);
    for (bool complete = false; !complete;) {
      v1::ArchivedChanges file;
      v1::ReadChangesResponse page;
      for (size_t bytes = 0; !complete && bytes < kChangeFileBytes;) {
        TERRANE_ASSIGN_OR_RETURN(page, ReadPageOfChanges(client_, request, call_));
        const bool passes_switch =
            page.resharded_time() != 0 &&
            (page.complete_time() >= page.resharded_time() ||
             (!page.events().empty() && page.events().rbegin()->time() >= page.resharded_time()));
        for (const v1::ChangeEvent& event : page.events()) {
          if (page.resharded_time() != 0 && event.time() >= page.resharded_time()) break;
          // A restore would leave it out, so it counts for the next call.
          complete = !passes_switch && event.time() > EndOfMoment(now_ms);
          if (complete) break;
          TERRANE_RETURN_IF_ERROR(AddArchivedChange(event, &file));
          request.set_resume_token(event.resume_token());
          bytes += event.document().size();
        }
        if (complete) break;
        if (passes_switch) return EndAtSwitch(&file, request.resume_token(), page);
        request.set_resume_token(page.resume_token());
        complete = page.complete_time() >= EndOfMoment(now_ms);
      }
      // A collection may have been created since the catalog was read, and its changes need its shard key.
      if (complete && !file.changes().empty()) TERRANE_RETURN_IF_ERROR(recorder_.SaveCatalog().status());
      const int64_t until_ms = complete ? now_ms : WallOfHybrid(page.complete_time()).count() - 1;
      TERRANE_RETURN_IF_ERROR(SaveChanges(&file, request.resume_token(), until_ms));
      TERRANE_RETURN_IF_ERROR(stored(file.changes_size()));
    }
    return absl::OkStatus();
  }

 private:
  // The token stays before the switch, so that the next call finds the same.
  absl::Status EndAtSwitch(v1::ArchivedChanges* file, const std::string& token, const v1::ReadChangesResponse& page) {
    TERRANE_RETURN_IF_ERROR(SaveChanges(file, token, LastMomentBeforeResharding(page.resharded_time())));
    return absl::OutOfRangeError(StrCat(page.resharded(), " was resharded"));
  }

  absl::Status SaveChanges(v1::ArchivedChanges* file, const std::string& token, int64_t until_ms) {
    const auto bytes = static_cast<int64_t>(file->ByteSizeLong());
    return recorder_.SaveChanges(file, until_ms, [&](v1::ArchivedBase& base) {
      base.set_changes(base.changes() + file->changes_size());
      base.set_change_bytes(base.change_bytes() + bytes);
      base.set_resume_token(token);
    });
  }

  client::Client& client_;
  const client::CallOptions& call_;
  BaseRecorder recorder_;
};

}  // namespace

absl::Status ArchiveStreamedChanges(client::Client& client, ArchiveWriter& archive, const v1::ArchivedBase& base,
                                    const client::CallOptions& call,
                                    const std::function<absl::Status(int64_t)>& stored) {
  return ChangeArchiver(&client, &archive, base, &call).Run(stored);
}

}  // namespace terrane::tools
