#include "server/node/address_book.h"

#include <algorithm>

#include "common/base/endpoint.h"

namespace terrane::node {

AddressBook::AddressBook(std::vector<v1::MemberAddress> own) : own_(std::move(own)) {}

void AddressBook::SetOwn(std::vector<v1::MemberAddress> own) {
  own_ = std::move(own);
  for (const v1::MemberAddress& member : own_) others_.erase(KeyOf(member));
}

void AddressBook::Merge(const std::vector<v1::MemberAddress>& members) {
  for (const v1::MemberAddress& member : members) {
    const Key key = KeyOf(member);
    if (std::ranges::count(own_, key, KeyOf) > 0 || !CheckEndpoint(member.address()).ok()) continue;
    v1::MemberAddress& known = others_.try_emplace(key, member).first->second;
    if (member.version() >= known.version()) known = member;
  }
}

void AddressBook::KeepOnly(const std::vector<v1::MemberAddress>& members) {
  std::erase_if(others_, [&](const auto& known) { return std::ranges::count(members, known.first, KeyOf) == 0; });
  Merge(members);
}

std::vector<v1::MemberAddress> AddressBook::All() const {
  std::vector<v1::MemberAddress> all = own_;
  for (const auto& [key, member] : others_) all.push_back(member);
  return all;
}

}  // namespace terrane::node
