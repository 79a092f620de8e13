#include "proxy/server/visible_parts.h"

#include <algorithm>

#include "cluster/access/needs.h"

namespace terrane::proxy {
namespace {

namespace action = access::action;

// With any other action, the user learns only the name.
constexpr access::Actions kShowsCollection =
    action::kFind | action::kListCollections | action::kListIndexes | action::kCollStats | action::kDbStats;

template <typename List, typename Hidden>
void RemoveHidden(List* list, const Hidden& hidden) {
  list->erase(std::remove_if(list->begin(), list->end(), hidden), list->end());
}

}  // namespace

bool SeesAllCollections(const access::Account& account) {
  return (account.grants.On("") & kShowsCollection) != 0;
}

void KeepVisible(const access::Account& account, const v1::ListCollectionsRequest& request,
                 v1::ListCollectionsResponse* list) {
  google::protobuf::RepeatedPtrField<v1::CollectionInfo> all;
  all.Swap(list->mutable_collections());
  list->clear_total();
  if (request.limit() > 0)
    std::sort(all.pointer_begin(), all.pointer_end(),
              [](const auto* a, const auto* b) { return a->collection().name() < b->collection().name(); });
  for (v1::CollectionInfo& info : all) {
    const access::Need place = access::Need::On(info.collection().name(), 0);
    const access::Actions actions = account.grants.On(place.database, place.collection);
    if ((actions & (action::kOnDatabases | action::kListDatabases)) == 0) continue;
    list->set_total(list->total() + 1);
    if (list->total() <= request.skip() || (request.limit() > 0 && list->collections_size() == request.limit()))
      continue;
    v1::CollectionInfo& shown = *list->add_collections();
    shown.mutable_collection()->set_name(info.collection().name());
    shown.mutable_collection()->set_state(info.collection().state());
    if ((actions & kShowsCollection) != 0) shown = std::move(info);
  }
}

void KeepVisible(const access::Account& account, v1::ListUsersResponse* list) {
  RemoveHidden(list->mutable_users(), [&account](const v1::UserInfo& user) {
    return access::FullUserName(user.name(), user.database()) != account.user.name() &&
           !access::MayManage(account, action::kViewUser, user.database(), user.roles());
  });
}

void KeepVisible(const access::Account& account, v1::ListRolesResponse* list) {
  access::CustomRoles all;
  for (const v1::CustomRole& role : list->roles()) all[{role.database(), role.name()}] = role;
  const access::Roles own = access::WithIncluded(account.user.roles(), all);
  RemoveHidden(list->mutable_roles(), [&](const v1::CustomRole& role) {
    return !account.grants.Allow({action::kViewRole, access::PlaceOfRole(account, role.database())}) &&
           !access::HasRole(own, access::NamedRole(role.name(), role.database()));
  });
}

}  // namespace terrane::proxy
