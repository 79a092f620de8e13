// Removes from answers of the admin API what a user may not see. Pure.
#pragma once

#include "cluster/access/user_directory.h"
#include "terrane/v1/access.pb.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::proxy {

bool SeesAllCollections(const access::Account& account);
// `list` is the answer to `request` without its skip and limit.
void KeepVisible(const access::Account& account, const v1::ListCollectionsRequest& request,
                 v1::ListCollectionsResponse* list);
void KeepVisible(const access::Account& account, v1::ListUsersResponse* list);
void KeepVisible(const access::Account& account, v1::ListRolesResponse* list);

}  // namespace terrane::proxy
