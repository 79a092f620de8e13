// The section `moves-under-load`.
#include <atomic>
#include <future>

#include "chunk_moves.h"
#include "common/base/status.h"
#include "common/base/units.h"
#include "document/builder.h"
#include "net/frames/methods.h"
#include "open_load.h"
#include "sections.h"

namespace terrane::bench {
namespace {

constexpr char kLoadedCollection[] = "bench.loaded";
constexpr int kLoadedChunks = 4;
// 45 MB. Each update adds a retry record for half an hour, so each round has a new cluster, and chunks stay near 50 MB.
constexpr int64_t kDocumentsOfAChunk = 88'000;
constexpr int kRounds = 10;
constexpr int kMovesInARound = 10;

// Reads and updates take turns. The tag of an update is the number of its chunk, from 1.
std::vector<OpenLoad::Request> MixedRequests() {
  constexpr int64_t kAll = kLoadedChunks * kDocumentsOfAChunk;
  std::vector<OpenLoad::Request> requests;
  for (int64_t i = 0; i < kAll; ++i) {
    const int64_t id = i * 247'211 % kAll;
    v1::FindOneRequest read;
    read.set_collection(kLoadedCollection);
    read.set_filter(document::Builder().Append("_id", id).Finish());
    v1::UpdateRequest update;
    update.set_collection(kLoadedCollection);
    update.set_filter(read.filter());
    update.set_update(document::Builder().Append("$inc", document::Builder().Append("v", 1)).Finish());
    requests.push_back(i % 2 == 0 ? OpenLoad::Request{frames::kMethodOf<v1::FindOneRequest>, read.SerializeAsString()}
                                  : OpenLoad::Request{frames::kMethodOf<v1::UpdateRequest>, update.SerializeAsString(),
                                                      static_cast<uint8_t>(1 + id / kDocumentsOfAChunk)});
  }
  return requests;
}

struct MovingFigures {
  OpenLoad::Tally tally;
  Histogram longest_write_us;  // one value for each move
  double megabytes = 0;
  double seconds = 0;
};

class MovesUnderLoad {
 public:
  explicit MovesUnderLoad(client::Client* admin) : admin_(*admin) {}

  absl::Status Connect(const std::string& proxy) {
    const auto next = [this]() -> const OpenLoad::Request& { return requests_[sent_++ % requests_.size()]; };
    const auto answered = [this](uint8_t tag, uint64_t us) {
      if (tag == moving_ && us > longest_write_us_) longest_write_us_ = us;
    };
    TERRANE_ASSIGN_OR_RETURN(
        load_, OpenLoad::Connect(proxy, {.connections = 64, .burst = 1, .next = next, .answered = answered}));
    return absl::OkStatus();
  }
  absl::Status Run(const OpenLoad::Phase& phase, OpenLoad::Tally* tally) {
    const int64_t before = std::exchange(tally->sent, 0);
    TERRANE_RETURN_IF_ERROR(load_->Run(phase, tally, [] {}));
    tally->sent += before;
    return absl::OkStatus();
  }
  // Takes as long as that many moves.
  absl::Status RunWithoutMoves(double rate, int moves, MovingFigures* figures) {
    for (int i = 0; i < moves; ++i) {
      moving_ = 1 + i % kLoadedChunks;
      longest_write_us_ = 0;
      TERRANE_RETURN_IF_ERROR(Run({.rate = rate, .length = std::chrono::seconds(4)}, &figures->tally));
      figures->longest_write_us.Record(longest_write_us_);
    }
    return absl::OkStatus();
  }
  absl::Status RunWhileMoving(double rate, int count, MovingFigures* figures) {
    auto moves = std::async(std::launch::async, [&] { return Move(count, figures); });
    while (moves.wait_for(std::chrono::seconds(0)) != std::future_status::ready)
      TERRANE_RETURN_IF_ERROR(Run({.rate = rate, .length = std::chrono::milliseconds(100)}, &figures->tally));
    return moves.get();
  }

 private:
  // The chunks of the two shards take turns, so neither becomes empty.
  absl::Status Move(int count, MovingFigures* figures) {
    const auto began = std::chrono::steady_clock::now();
    for (int i = 0; i < count; ++i) {
      TERRANE_ASSIGN_OR_RETURN(const std::vector<v1::Chunk> chunks, ChunksOf(&admin_, kLoadedCollection));
      const int number = moved_++ % kLoadedChunks;
      const v1::Chunk& chunk = chunks[static_cast<size_t>(number)];
      moving_ = 1 + number;
      longest_write_us_ = 0;
      TERRANE_ASSIGN_OR_RETURN(const v1::Migration moved,
                               MoveAndWait(&admin_, kLoadedCollection, chunk, chunk.shard() == "s1" ? "s2" : "s1"));
      figures->longest_write_us.Record(longest_write_us_);
      figures->megabytes += static_cast<double>(moved.figures().bytes()) / 1e6;
    }
    figures->seconds += std::chrono::duration<double>(std::chrono::steady_clock::now() - began).count();
    return absl::OkStatus();
  }

  client::Client& admin_;
  const std::vector<OpenLoad::Request> requests_ = MixedRequests();
  size_t sent_ = 0;
  int moved_ = 0;
  std::unique_ptr<OpenLoad> load_;
  std::atomic<int> moving_{-1};
  std::atomic<uint64_t> longest_write_us_{0};
};

double MsAt(const Histogram& us, double fraction) {
  return static_cast<double>(us.Percentile(fraction)) / 1000;
}

void AddMovingRows(const std::string& section, const MovingFigures& moving, const MovingFigures& without,
                   Table* table) {
  const auto count = static_cast<int64_t>(moving.longest_write_us.Count());
  const std::string moves = StrCat(count, " moves");
  table->Add({section, "moved", moving.megabytes / moving.seconds, "MB/s", std::nullopt, "",
              StrCat("indexes and verification included; ",
                     FormatBytes(static_cast<int64_t>(1e6 * moving.megabytes) / count), " in a move")});
  table->Add(
      {section, "p50", MsAt(moving.tally.good_us, 0.5), "ms", MsAt(without.tally.good_us, 0.5), "without moves", ""});
  table->Add({section, "p99", MsAt(moving.tally.good_us, 0.99), "ms", MsAt(without.tally.good_us, 0.99),
              "without moves",
              StrCat(moving.tally.refused, " refused as overload, ", moving.tally.failed, " late or failed")});
  for (const int percent : {50, 99}) {
    table->Add({section, StrCat("longest write to the chunk p", percent),
                MsAt(moving.longest_write_us, percent / 100.0), "ms", MsAt(without.longest_write_us, percent / 100.0),
                "in 4 s without moves", moves});
  }
}

// Runs `measure` on a new cluster with the documents.
absl::Status OnNewCluster(const BenchOptions& options,
                          const std::function<absl::Status(client::Client&, MovesUnderLoad&)>& measure) {
  std::filesystem::remove_all(options.directory / "moves-under-load");
  TERRANE_ASSIGN_OR_RETURN(const auto cluster, StartCluster(options, "moves-under-load", 2));
  TERRANE_ASSIGN_OR_RETURN(const auto admin, client::Client::Connect({.proxies = cluster->ProxyEndpoints(),
                                                                      .deadline = std::chrono::seconds(60)}));
  TERRANE_RETURN_IF_ERROR(
      FillInOrder(admin.get(), kLoadedCollection, kLoadedChunks * kDocumentsOfAChunk, kLoadedChunks));
  TERRANE_RETURN_IF_ERROR(IndexMovedDocuments(admin.get(), kLoadedCollection));
  MovesUnderLoad bench(admin.get());
  TERRANE_RETURN_IF_ERROR(bench.Connect(cluster->ProxyEndpoints().front()));
  return measure(*admin, bench);
}

// The capacity is what 16 clients reach, as in the other sections.
absl::Status MeasureCapacity(MovesUnderLoad& bench, double* capacity) {
  constexpr std::chrono::seconds kTimeForCapacity(5);
  for (int time = 0; time < 4; ++time) {
    OpenLoad::Tally peak;
    TERRANE_RETURN_IF_ERROR(bench.Run({.window = 16, .length = kTimeForCapacity}, &peak));
    *capacity = std::max(*capacity, static_cast<double>(peak.good) / kTimeForCapacity.count());
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status BenchMovesUnderLoad(const BenchOptions& options, Table* table) {
  double capacity = 0;
  TERRANE_RETURN_IF_ERROR(
      OnNewCluster(options, [&](client::Client&, MovesUnderLoad& bench) { return MeasureCapacity(bench, &capacity); }));
  const double rate = capacity / 2;
  table->Add({"moves under load", "offered", rate, "calls/s", capacity, "capacity", "half reads, half updates"});

  MovingFigures without;
  MovingFigures governed;
  MovingFigures ungoverned;
  const int moves = options.quick ? 4 : kMovesInARound;
  for (int round = 0; round < (options.quick ? 1 : kRounds); ++round) {
    TERRANE_RETURN_IF_ERROR(OnNewCluster(options, [&](client::Client& admin, MovesUnderLoad& bench) -> absl::Status {
      OpenLoad::Tally warm_up;
      TERRANE_RETURN_IF_ERROR(bench.Run({.rate = rate, .length = std::chrono::seconds(5)}, &warm_up));
      TERRANE_RETURN_IF_ERROR(bench.RunWithoutMoves(rate, 4, &without));
      // The later moves of a round have more retry records, so the two kinds take turns in going first.
      for (const bool governs : {round % 2 == 0, round % 2 != 0}) {
        TERRANE_RETURN_IF_ERROR(admin.SetSetting("migration.governor", governs ? "on" : "off"));
        TERRANE_RETURN_IF_ERROR(bench.RunWhileMoving(rate, moves, governs ? &governed : &ungoverned));
      }
      return absl::OkStatus();
    }));
  }
  AddMovingRows("moves under load", governed, without, table);
  AddMovingRows("the same, governor off", ungoverned, without, table);
  return absl::OkStatus();
}

}  // namespace terrane::bench
