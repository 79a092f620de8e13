// Sort orders and hints as drivers write them.
#pragma once

#include <string>

#include "proxy/mongo/arguments.h"
#include "proxy/mongo/command.h"
#include "terrane/v1/documents.pb.h"

namespace terrane::mongo {

// The field `sort` as BSON; empty: none. Documents are stored by key and not by age, so {$natural: -1} becomes {_id: -1}.
std::string ReadSort(Arguments& arguments);
// The sort that the field `hint` stands for; empty: none.
std::string SortOfHint(Arguments& arguments);

// From the field `hint`. It never fails, and the shards ignore an index that they do not know.
v1::SearchOptions ReadHint(Arguments& arguments);
// The same with what the setting `compatibility` chooses.
v1::SearchOptions ReadSearchOptions(const Command& command, Arguments& arguments);
// The same for the command find, which refuses an unknown name. Also reads sort, skip, limit, min and max.
void ReadFindOptions(const Command& command, Arguments& arguments, v1::FindRequest* find);
// Then: resolves a hint that names the shard key, and makes its `min` and `max` a range of keys.
Task OpenForHint(Command& command, v1::FindRequest* find);
// Skip and limit of the command count.
void ReadCountOptions(Arguments& arguments, v1::FindRequest* find);

bool MayUseDisk(Arguments& arguments);

// The functions above give the reverse order of insertion for {$natural: -1}. Only a capped collection has that. For others,
// these two change it to {_id: -1}. The first needs an open collection.
void FitNaturalOrder(const Command& command, std::string* sort);
Task OpenForNaturalOrder(Command& command, std::string* sort);

// Whether the filter has $near, and so implies a sort.
bool SortsByDistance(std::string_view filter);

}  // namespace terrane::mongo
