// Shows a copy as a transaction sees it. All readers work with it as with a view of the store.
#pragma once

#include <map>
#include <memory>
#include <string_view>

#include "shard/state/history.h"
#include "storage/read_view.h"

namespace terrane::shard {

// What a transaction has made of documents. An empty one is deleted.
using OwnChanges = std::map<DocumentPlace, std::string_view>;

// Returns `stored` with the versions at `time` laid over it, and `own` over those. Indexes fit the documents. There are no
// retry records. `stored` must contain all changes up to `time` of what is read.
//
// Use the view on one thread at a time, and only while `history` and `own` live. Reads fail with SNAPSHOT_UNAVAILABLE if the
// history does not reach back. The first search costs time for each document of the overlay.
std::shared_ptr<const storage::ReadView> OverlayView(std::shared_ptr<const storage::ReadView> stored, CopyId copy,
                                                     const History* history, uint64_t time, const OwnChanges* own);

}  // namespace terrane::shard
