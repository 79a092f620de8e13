// cloneCollectionAsCapped and convertToCapped. Both fill a temporary collection, and then rename it. So after an error,
// all is as it was. They do that as a step of the metadata service, which undoes it if this proxy dies.
#include "common/base/plural.h"
#include "common/base/random.h"
#include "common/limits/feature_level.h"
#include "common/runtime/logging.h"
#include "net/rpc/part_status.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/read/reading.h"
#include "proxy/mongo/sharding/layout.h"
#include "proxy/mongo/upkeep/whole_collection.h"
#include "proxy/transaction/step_owner.h"

namespace terrane::mongo {
namespace {

class CappedCopy {
 public:
  explicit CappedCopy(Command* command)
      : command_(*command),
        temporary_(StrCat(command->request.database, ".tmp.capped.", NewUniqueId().substr(0, 16))) {}

  // Reads the source and the size.
  Task Prepare() {
    Arguments& arguments = command_.arguments;
    TERRANE_CO_RETURN_IF_ERROR(co_await ReadPlainCollection(command_));
    if (arguments.Any("size").value_or(ValueView()).IsNumber()) bytes_ = arguments.Truncated("size").value_or(0);
    if (bytes_ <= 0)
      co_return Error(Code::kInvalidOptions, "field '", command_.name, ".size' must be a number above 0");
    TERRANE_CO_RETURN_IF_ERROR(arguments.Finish());
    step_ = proxy::StepOwner::New(&command_.shared.proxy.documents->environment());
    co_return co_await FetchRecord(command_, &source_);
  }

  Task CloneAs(const std::string& target) {
    absl::Status status = co_await Begin();
    if (status.ok()) status = co_await CreateTemporary();
    if (status.ok()) status = co_await Fill();
    if (status.ok()) status = co_await Rename(target, /*replace=*/false);
    co_return co_await End(status);
  }

  // Writes to the source wait meanwhile, because the copy would lack them.
  Task Convert() {
    TERRANE_CO_RETURN_IF_ERROR(CheckUnsharded());
    // CloseSource waits for another step.
    if (source_.write_gate().closed() && !(step_ != nullptr && source_.write_gate().holds_writes()))
      co_return Error(Code::kUserWritesBlocked, source_.name(), " is closed to writes");
    if (step_ == nullptr) co_return co_await ConvertWithoutStep();
    absl::Status status = co_await Begin();
    if (status.ok()) status = co_await CloseSource();
    if (status.ok()) status = co_await CreateTemporary();
    if (status.ok()) status = co_await Fill();
    if (status.ok()) status = co_await Rename(source_.name(), /*replace=*/true);
    co_return co_await End(status);
  }

 private:
  absl::Status CheckUnsharded() const {
    if (LooksUnsharded(source_)) return absl::OkStatus();
    return Error(Code::kIllegalOperation, source_.name(), " is sharded, and a capped collection cannot be");
  }

  Task Begin() {
    if (step_ == nullptr) co_return absl::OkStatus();
    v1::CatalogStep step;
    step.set_what(StrCat(command_.name, " of ", source_.name()));
    co_return co_await CallbackOnLoop([&](const frames::Done& done) { step_->Begin(step, done); });
  }

  // Until it is closed, others may change its options, or give its name to another collection.
  Task CloseSource() {
    const CollectionId id(source_.id());
    const absl::Status closed = co_await CallbackOnLoop([&](const frames::Done& done) { step_->Close(id, done); });
    if (!closed.ok() && !IsMissingCollection(closed)) co_return closed;
    TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command_));
    TERRANE_CO_RETURN_IF_ERROR(co_await FetchRecord(command_, &source_));
    if (source_.id() == id.value()) co_return closed.ok() ? CheckUnsharded() : closed;
    if (closed.ok()) co_return Aborted(source_.name(), " was renamed meanwhile");
    co_return co_await CloseSource();
  }

  // Below feature level 21, only this proxy opens the source again.
  Task ConvertWithoutStep() {
    absl::Status status = co_await CreateTemporary();
    if (!status.ok()) co_return co_await End(status);
    const uint64_t gate = source_.write_gate().number() + 1;
    status = co_await SetGate(source_.name(), gate, /*closed=*/true);
    if (status.ok()) status = co_await Fill();
    if (status.ok()) status = co_await SetGate(temporary_, gate, /*closed=*/true);
    // It fails if someone has opened the source.
    if (status.ok()) status = co_await Rename(source_.name(), /*replace=*/true, gate);
    const absl::Status opened = co_await SetGate(source_.name(), gate, /*closed=*/false);
    if (!status.ok()) {
      const absl::Status may_be_dropped = co_await SetGate(temporary_, gate, /*closed=*/false);
      may_be_dropped.IgnoreError();  // End reports what is left
    }
    status = co_await End(status);
    if (opened.ok() || absl::IsAborted(opened)) co_return status;  // aborted: someone has set the gate since
    co_return Annotate(opened, StrCat("writes may fail until `terrane collection open ", source_.name(), "`"));
  }

  uint64_t StepId() const { return step_ == nullptr ? 0 : step_->id(); }

  Task CreateTemporary() {
    v1::ConfigureCollectionRequest request;
    v1::ConfigureCollectionResponse response;
    request.set_name(temporary_);
    request.set_create(true);
    request.set_step(StepId());
    *request.mutable_options() = source_.options();
    request.mutable_options()->set_capped_bytes(bytes_);
    co_return co_await CallAdminAsProxy(command_, request, &response);
  }

  Task Fill() {
    command_.call().waivers().validator = true;
    const std::string stages = StagesOfWholeCollection(source_.options());
    const std::function<Task(const Batch&)> insert = [this](const Batch& batch) { return InsertBatch(batch); };
    TERRANE_CO_RETURN_IF_ERROR(co_await ReadBatches(command_, stages, insert));
    v1::CountRequest request;
    v1::CountResponse response;
    request.set_collection(temporary_);
    const absl::Status status = co_await command_.Call(&proxy::DocumentHandlers::Count, request, &response);
    kept_ = response.count();
    co_return OfTemporary(status);
  }

  // Unlike a driver's insert, it does not create a collection that was dropped.
  Task InsertBatch(const Batch& batch) {
    if (batch.documents.empty()) co_return absl::OkStatus();
    v1::InsertRequest request;
    v1::InsertResponse response;
    request.set_collection(temporary_);
    request.set_format(v1::BSON);
    request.set_without_ids(true);
    request.set_durable(v1::MAJORITY);  // the source may be dropped afterwards
    for (const std::string_view document : batch.documents) request.add_documents(document.data(), document.size());
    absl::Status status = co_await command_.Call(&proxy::DocumentHandlers::Insert, request, &response);
    if (!response.errors().empty()) status.Update(rpc::StatusOfPart(response.errors(0)));
    copied_ += request.documents_size();
    co_return OfTemporary(status);
  }

  absl::Status OfTemporary(const absl::Status& status) const {
    return IsMissingCollection(status) ? Aborted(temporary_, " was dropped") : command_.WithChosenCode(status);
  }

  // MongoDB keeps the documents that were inserted last. Only a capped collection stores that order here.
  void WarnOfDropped() {
    if (kept_ >= copied_) return;
    const std::string warning =
        StrCat(tools::Plural(copied_ - kept_, "document"), " of ", source_.name(),
               " did not fit into the size. The capped collection has ",
               source_.options().has_capped_bytes() ? "the newest ones"
                                                    : "those with the greatest _id, which need not be the newest ones");
    command_.reply.Append("warning", warning);
    LogWarn("mongo", "a capped copy has dropped documents",
            {{"collection", source_.name()}, {"dropped", copied_ - kept_}, {"kept", kept_}});
  }

  Task SetGate(const std::string& name, uint64_t number, bool closed) {
    v1::SetWriteGateRequest request;
    v1::SetWriteGateResponse response;
    request.set_name(name);
    request.mutable_gate()->set_number(number);
    request.mutable_gate()->set_closed(closed);
    request.mutable_gate()->set_holds_writes(closed &&
                                             command_.shared.proxy.routes->Get()->feature_level() >= kVersion02Level);
    co_return co_await CallAdminAsProxy(command_, request, &response);
  }

  // It ends the step.
  Task Rename(const std::string& to, bool replace, uint64_t writer = 0) {
    v1::RenameCollectionRequest request;
    v1::RenameCollectionResponse response;
    request.set_name(temporary_);
    request.set_to(to);
    request.set_replace(replace);
    request.set_writer(writer);
    request.set_step(StepId());
    co_return co_await CallAdminAsProxy(command_, request, &response);
  }

  Task End(const absl::Status& outcome) {
    if (outcome.ok()) {
      WarnOfDropped();
      co_return co_await RefreshRoutes(command_);
    }
    if (step_ != nullptr) {
      absl::Status undone = co_await CallbackOnLoop([&](const frames::Done& done) { step_->Undo(done); });
      if (undone.ok()) undone = co_await RefreshRoutes(command_);
      undone.IgnoreError();  // then the end of the lease undoes it
      co_return outcome;
    }
    v1::DropCollectionRequest request;
    v1::DropCollectionResponse response;
    request.set_name(temporary_);
    const absl::Status dropped = co_await CallAdminAsProxy(command_, request, &response);
    if (dropped.ok() || IsMissingCollection(dropped)) co_return outcome;
    co_return Annotate(outcome, StrCat("the temporary collection ", temporary_, " may be left"));
  }

  Command& command_;
  const std::string temporary_;
  v1::Collection source_;
  std::shared_ptr<proxy::StepOwner> step_;  // null below feature level 21
  int64_t bytes_ = 0;
  int64_t copied_ = 0;  // documents
  int64_t kept_ = 0;
};

}  // namespace

Task CloneCollectionAsCapped(Command& command) {
  command.arguments.Text(command.name);
  const std::string target = StrCat(command.request.database, ".", command.arguments.Text("toCollection"));
  command.arguments.Fail(CheckNewName(target));
  command.arguments.Fail(WithCode(CheckCollectionName(target), Code::kInvalidNamespace));
  constexpr access::Actions kOnTarget = access::action::kInsert | access::action::kConvertToCapped;
  TERRANE_CO_RETURN_IF_ERROR(command.Require(access::Need::On(target, kOnTarget)));
  CappedCopy copy(&command);
  TERRANE_CO_RETURN_IF_ERROR(co_await copy.Prepare());
  if (command.shared.proxy.routes->Get()->FindCollection(target) != nullptr)
    co_return Error(Code::kNamespaceExists, "collection ", target, " exists");
  co_return co_await copy.CloneAs(target);
}

Task ConvertToCapped(Command& command) {
  CappedCopy copy(&command);
  TERRANE_CO_RETURN_IF_ERROR(co_await copy.Prepare());
  co_return co_await copy.Convert();
}

}  // namespace terrane::mongo
