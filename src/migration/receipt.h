// The receipt of a move: the events in its record, and the rules that they must keep. Pure.
//
// The rules are those of the models in tests/model. A test compares ModelAllows with the steps that Spin finds there.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "migration/stages.h"

namespace terrane::migration {

// Adds an event for the stage that the record has just entered.
void NoteEvent(v1::Migration* record, int64_t wall_ms);

// The models know four stages: "copying" for all before the fence, "fencing", "committed" and "aborted".
std::string_view ModelStageOf(Stage stage);
// Whether the record can go from one of these to another, while its attempt and the chunk's token grow by this much.
bool ModelAllows(std::string_view from, std::string_view to, int64_t attempts, int64_t tokens);

// What the record shows that must not happen, in sentences. A record without events breaks no rule.
std::vector<std::string> BrokenRules(const v1::Migration& record);

}  // namespace terrane::migration
