// The latest known addresses of the members of groups. Pure.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "terrane/v1/node_links.pb.h"

namespace terrane::node {

class AddressBook {
 public:
  // `own` are those of this node, which nothing replaces.
  explicit AddressBook(std::vector<v1::MemberAddress> own);

  const std::vector<v1::MemberAddress>& own() const { return own_; }
  void SetOwn(std::vector<v1::MemberAddress> own);

  // Keeps the greater version of each address.
  void Merge(const std::vector<v1::MemberAddress>& members);
  // The metadata service has named the members of this node's groups. Merges them, and forgets all others.
  void KeepOnly(const std::vector<v1::MemberAddress>& members);
  std::vector<v1::MemberAddress> All() const;

 private:
  using Key = std::pair<std::string, uint64_t>;
  static Key KeyOf(const v1::MemberAddress& member) { return {member.shard(), member.replica_id()}; }

  std::vector<v1::MemberAddress> own_;
  std::map<Key, v1::MemberAddress> others_;
};

}  // namespace terrane::node
