// Deletes documents whose time is over, as the expire_after_seconds of an index or a collection says.
#pragma once

#include <functional>

#include "common/base/clock.h"
#include "shard/core.h"
#include "shard/write/write_path.h"

namespace terrane::shard {

class Expiry {
 public:
  Expiry(const Core* core, WritePath* writes) : core_(*core), writes_(*writes) {}

  // Deletes what has expired at `now` in the chunks that this shard owns, like a delete of a client: it takes the
  // documents' latches and looks at each one again. `now` must have been compared with other clocks, so that a wrong clock
  // deletes nothing (trap T44). Blocks. Ends early if `stopping` returns true.
  void Run(WallTime now, const std::function<bool()>& stopping);

 private:
  absl::Status Expire(const OwnedChunk& chunk, const std::string& filter, const std::function<bool()>& stopping);

  const Core& core_;
  WritePath& writes_;
};

}  // namespace terrane::shard
