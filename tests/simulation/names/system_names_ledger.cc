#include "simulation/names/system_names_ledger.h"

#include <algorithm>

#include "common/base/status.h"
#include "document/builder.h"

namespace terrane::simulation {
namespace {

int64_t WriteOf(const std::string& document) {
  return document::FindDirect(document, "v")->AsInt64();
}

}  // namespace

void NamesLedger::Named(uint32_t collection, std::string name) {
  if (world_.tracing()) world_.Trace(StrCat("names: collection ", collection, " gets the name ", name));
  names_[collection].push_back(std::move(name));
  retired_.try_emplace(collection, 0);
}

void NamesLedger::RenameIsDone(uint32_t collection) {
  if (world_.tracing()) world_.Trace(StrCat("names: the rename of collection ", collection, " is done"));
  retired_[collection] = names_.at(collection).size() - 1;
  world_.Probe("rename done");
}

int64_t NamesLedger::BeginWrite(std::string name, bool inserts) {
  const int64_t number = std::ssize(writes_) + 1;
  if (world_.tracing()) world_.Trace(StrCat("names: write ", number, " names ", name));
  writes_[number] = {std::move(name), inserts};
  return number;
}

std::optional<size_t> NamesLedger::PlaceOf(uint32_t collection, const std::string& name, size_t from) const {
  const std::vector<std::string>& names = names_.at(collection);
  const auto found = std::find(names.begin() + static_cast<ptrdiff_t>(from), names.end(), name);
  return found == names.end() ? std::nullopt : std::optional<size_t>(found - names.begin());
}

void NamesLedger::Read(const std::string& name, const Ticket& ticket, const std::string& document) {
  const uint32_t collection = writes_.at(WriteOf(document)).collection;
  if (collection == 0) return world_.Fail(StrCat("a read of ", name, " returns a document that no write has stored"));
  if (!PlaceOf(collection, name, ticket.at(collection)))
    world_.Fail(StrCat("a read of ", name, " returns a document of collection ", collection, ", after its rename"));
  world_.Probe("document read by name");
}

void NamesLedger::Applied(const std::string& shard, const v1::ShardEntry& entry) {
  if (entry.has_prepare()) {
    for (const v1::WriteEntry& part : entry.prepare().parts()) Admit(part);
    prepared_[{shard, entry.prepare().attempt().SerializeAsString()}][entry.prepare().piece()] =
        entry.prepare().parts();
  } else if (entry.has_resolve()) {
    std::map<uint32_t, Parts>& pieces = prepared_[{shard, entry.resolve().attempt().SerializeAsString()}];
    if (pieces.empty()) return;
    const Parts first = std::move(pieces.extract(pieces.begin()).mapped());
    if (entry.resolve().commit_time() == 0) return;
    for (const v1::WriteEntry& part : first) Land(part);
  } else {
    Parts parts = entry.transaction().parts();
    if (entry.has_write()) *parts.Add() = entry.write();
    for (const v1::WriteEntry& part : parts) {
      Land(part);
      Admit(part);
    }
  }
}

void NamesLedger::Admit(const v1::WriteEntry& part) {
  size_t& newest = newest_of_copy_[part.copy_id()];
  for (const v1::Change& change : part.changes()) {
    if (change.document().empty()) continue;
    const int64_t number = WriteOf(change.document());
    const std::string& name = writes_.at(number).name;
    const std::optional<size_t> place =
        PlaceOf(part.collection_id(), name, std::max(newest, retired_.at(part.collection_id())));
    if (!place)
      return world_.Fail(StrCat("copy ", part.copy_id(), " takes write ", number, " by the outdated name ", name));
    newest = *place;
  }
}

void NamesLedger::Land(const v1::WriteEntry& part) {
  const uint32_t collection = part.collection_id();
  for (const v1::Change& change : part.changes()) {
    if (change.document().empty()) continue;
    const int64_t number = WriteOf(change.document());
    Write& write = writes_.at(number);
    const std::optional<size_t> place = PlaceOf(collection, write.name, retired_.at(collection));
    if (!place) {
      return world_.Fail(StrCat("write ", number, " to ", write.name, " lands in collection ", collection,
                                ", which was renamed to ", names_.at(collection)[retired_.at(collection)]));
    }
    if (write.collection != 0 && (write.inserts || write.collection != collection))
      return world_.Fail(StrCat("write ", number, " to ", write.name, " takes effect twice"));
    write.collection = collection;
    if (*place + 1 < names_.at(collection).size()) world_.Probe("write landed during a rename");
  }
}

void NamesLedger::CheckAtEnd() {
  for (const auto& [number, write] : writes_) {
    if (write.is_acknowledged && write.collection == 0)
      return world_.Fail(StrCat("the acknowledged write ", number, " to ", write.name, " is lost"));
    if (write.is_refused && write.collection != 0)
      return world_.Fail(StrCat("write ", number, " has landed, but was told that there is no ", write.name));
  }
  world_.Probe("names checked at the end");
}

}  // namespace terrane::simulation
