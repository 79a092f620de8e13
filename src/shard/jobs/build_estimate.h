// Estimates how long an index build still takes. Pure.
//
// It uses the rate of roughly the later half of the build so far, because a move's hashes slow the beginning down.
#pragma once

#include <chrono>

namespace terrane::shard {

class BuildEstimate {
 public:
  using Duration = std::chrono::duration<double, std::milli>;

  // The build has worked for `worked` more, and has now reached `progress`, from 0 to 1.
  void Note(Duration worked, double progress) {
    // The sort has begun again. Smaller steps back come from documents that differ from the earlier ones.
    if (progress < now_.progress / 2) *this = {};
    now_ = {now_.time + worked, progress};
    if (now_.time < kBetweenMarks * later_.time) return;
    earlier_ = later_;
    later_ = now_;
  }

  // 0: unknown.
  Duration Left() const {
    const Mark from = now_.progress > earlier_.progress ? earlier_ : Mark();
    if (now_.progress <= 0) return {};
    return (now_.time - from.time) * (1 - now_.progress) / (now_.progress - from.progress) + Duration(1);
  }
  double progress() const { return now_.progress; }

 private:
  static constexpr double kBetweenMarks = 1.5;  // each is so many times as far from the beginning as the one before

  struct Mark {
    Duration time{};
    double progress = 0;
  };
  Mark earlier_;
  Mark later_;
  Mark now_;
};

}  // namespace terrane::shard
