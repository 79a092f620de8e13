// What a replica tells the metadata service about its copies: chunks, schema revisions and disk use. Blocks.
#pragma once

#include "absl/status/status.h"
#include "shard/core.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

absl::Status DescribeCopies(const Core& core, const terrane::v1::DescribeRequest& request,
                            terrane::v1::DescribeResponse* response);

}  // namespace terrane::shard
