// Tells the pipelines whose time depends only on the size of their input. With little input, such a pipeline may run on
// a thread that serves connections. Pure.
#pragma once

#include "document/pipeline/pipeline.h"

namespace terrane::query {

// It has few steps, reads no other collection, and computes nothing with loops or patterns.
bool IsLight(const Pipeline& pipeline);

}  // namespace terrane::query
