// cloneCollectionAsCapped and convertToCapped. Both fill a temporary collection, and then rename it. So after an error,
// all is as it was.
#include "common/base/random.h"
#include "common/limits/feature_level.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/read/reading.h"
#include "proxy/mongo/sharding/layout.h"
#include "proxy/mongo/upkeep/whole_collection.h"
#include "proxy/mongo/write/writing.h"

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
    co_return co_await FetchRecord(command_, &source_);
  }

  Task CloneAs(const std::string& target) {
    absl::Status status = co_await CreateTemporary();
    if (status.ok()) status = co_await Fill();
    if (status.ok()) status = co_await Rename(target, 0);
    co_return co_await CleanUp(status);
  }

  // Writes to the source wait meanwhile, because the copy would lack them.
  Task Convert() {
    if (!LooksUnsharded(source_))
      co_return Error(Code::kIllegalOperation, source_.name(), " is sharded, and a capped collection cannot be");
    if (source_.write_gate().closed())
      co_return Error(Code::kUserWritesBlocked, source_.name(), " is closed to writes");
    absl::Status status = co_await CreateTemporary();
    if (!status.ok()) co_return co_await CleanUp(status);
    const uint64_t gate = source_.write_gate().number() + 1;
    status = co_await SetGate(source_.name(), gate, /*closed=*/true);
    if (status.ok()) status = co_await Fill();
    if (status.ok()) status = co_await SetGate(temporary_, gate, /*closed=*/true);
    if (status.ok()) status = co_await Rename(source_.name(), gate);  // fails if someone has opened the source
    const absl::Status opened = co_await SetGate(source_.name(), gate, /*closed=*/false);
    if (!status.ok()) {
      const absl::Status may_be_dropped = co_await SetGate(temporary_, gate, /*closed=*/false);
      may_be_dropped.IgnoreError();  // CleanUp reports what is left
    }
    status = co_await CleanUp(status);
    if (opened.ok() || absl::IsAborted(opened)) co_return status;  // aborted: someone has set the gate since
    co_return Annotate(opened, StrCat("writes may fail until `terrane collection open ", source_.name(), "`"));
  }

 private:
  Task CreateTemporary() {
    v1::ConfigureCollectionRequest request;
    v1::ConfigureCollectionResponse response;
    request.set_name(temporary_);
    request.set_create(true);
    *request.mutable_options() = source_.options();
    request.mutable_options()->set_capped_bytes(bytes_);
    co_return co_await CallAdminAsProxy(command_, request, &response);
  }

  Task Fill() {
    command_.call().waivers().validator = true;
    command_.durable = v1::MAJORITY;  // the source may be dropped afterwards
    const std::string stages = StagesOfWholeCollection(source_.options());
    const std::function<Task(const Batch&)> insert = [this](const Batch& batch) { return InsertBatch(batch); };
    co_return co_await ReadBatches(command_, stages, insert);
  }

  Task InsertBatch(const Batch& batch) {
    Writes writes;
    for (const std::string_view document : batch.documents)
      writes.statements.emplace_back().set_insert(document.data(), document.size());
    WriteTally tally(temporary_, /*ordered=*/true);
    command_.collection = temporary_;
    absl::Status status = co_await RunWrites(command_, writes, &tally);
    // An insert creates a missing collection, but no capped one.
    if (!KnownOptions(command_)->has_capped_bytes()) status.Update(Aborted(temporary_, " was dropped"));
    command_.collection = source_.name();
    co_return status.ok() ? tally.first_error() : status;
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

  // `gate` is that of the collection to be replaced, or 0.
  Task Rename(const std::string& to, uint64_t gate) {
    v1::RenameCollectionRequest request;
    v1::RenameCollectionResponse response;
    request.set_name(temporary_);
    request.set_to(to);
    request.set_replace(gate != 0);
    request.set_writer(gate);
    co_return co_await CallAdminAsProxy(command_, request, &response);
  }

  Task CleanUp(const absl::Status& outcome) {
    if (outcome.ok()) co_return co_await RefreshRoutes(command_);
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
  int64_t bytes_ = 0;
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
