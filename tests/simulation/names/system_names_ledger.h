// What is checked about names, from the shards' logs and the clients' answers. It does not look at name revisions.
//
// Each write puts a number of its own into the field `v`. Then:
// - A write lands only in a collection that has had its name since that collection's last completed rename.
// - No copy takes a write by an old name after one by a newer name.
// - A write lands in one collection, and an insert only once, although the proxy plans it again.
// - An acknowledged write has landed, and one that was told that there is no such collection has not.
// - A read returns no document of a collection that had lost the name before the read began.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "simulation/system_world.h"
#include "terrane/v1/shard_log.pb.h"

namespace terrane::simulation {

class NamesLedger {
 public:
  // By collection: the first of its names that may still reach it.
  using Ticket = std::map<uint32_t, size_t>;

  explicit NamesLedger(World* world) : world_(*world) {}

  // Call it before the command that gives the collection this name.
  void Named(uint32_t collection, std::string name);
  // The last rename of the collection is done.
  void RenameIsDone(uint32_t collection);
  // By collection, the oldest first.
  const std::map<uint32_t, std::vector<std::string>>& names() const { return names_; }

  // Returns the number of the write.
  int64_t BeginWrite(std::string name, bool inserts);
  void Acknowledged(int64_t write) { writes_.at(write).is_acknowledged = true; }
  void Refused(int64_t write) { writes_.at(write).is_refused = true; }
  Ticket BeginRead() const { return retired_; }
  void Read(const std::string& name, const Ticket& ticket, const std::string& document);

  // An entry with changes, or one that resolves them, has taken effect.
  void Applied(const std::string& shard, const v1::ShardEntry& entry);
  void CheckAtEnd();

 private:
  struct Write {
    std::string name;
    bool inserts = false;
    uint32_t collection = 0;  // in which it has landed
    bool is_acknowledged = false;
    bool is_refused = false;
  };
  using Parts = google::protobuf::RepeatedPtrField<v1::WriteEntry>;

  // The first place from `from` on at which the collection has this name.
  std::optional<size_t> PlaceOf(uint32_t collection, const std::string& name, size_t from) const;
  // The order of names in a copy. For a commit over several shards, it counts when the part is prepared.
  void Admit(const v1::WriteEntry& part);
  void Land(const v1::WriteEntry& part);

  World& world_;
  std::map<uint32_t, std::vector<std::string>> names_;
  Ticket retired_;
  std::map<uint32_t, size_t> newest_of_copy_;
  std::map<int64_t, Write> writes_;
  std::map<std::pair<std::string, std::string>, std::map<uint32_t, Parts>>
      prepared_;  // by shard and attempt, and by piece
};

}  // namespace terrane::simulation
