// Shows a copy as a transaction sees it. All readers work with it as with a view of the store.
#pragma once

#include <cstdint>
#include <memory>

#include "shard/core.h"
#include "shard/history/history.h"
#include "storage/read_view.h"

namespace terrane::shard {

// The documents of the collection at `time`, for one view of the store, which has been taken before. It asks the history
// only when it is used.
std::shared_ptr<Overlay> OverlayOfSnapshot(History* history, CollectionId collection, uint64_t time,
                                           storage::Reach reach);

// Returns `below` with the overlay's documents laid over it. Indexes fit the documents. There are no retry records, but with
// `finds_retries`, FindRetry gives the present ones. Use the view on one thread at a time.
std::shared_ptr<const storage::ReadView> OverlayView(const Core* core, std::shared_ptr<const storage::ReadView> below,
                                                     CopyId copy, std::shared_ptr<Overlay> overlay,
                                                     bool finds_retries = false);

}  // namespace terrane::shard
