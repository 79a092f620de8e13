// Gives the chunks of a shard that was removed with its data to their heirs. The heir first creates an empty copy with the
// collection's indexes, which no route names. Only then does the map change. Each step may run twice.
#pragma once

namespace terrane::metadata {

class Node;

// Does the next steps, and returns whether there were any. Blocks. Call it again after a pause.
bool ReplaceLostChunks(Node& node);

}  // namespace terrane::metadata
