#pragma once

#include <initializer_list>
#include <iterator>

#include "truss/common/clock.h"
#include "truss/common/random.h"

namespace truss::simulator {

/// Random choices from a seeded generator.
class Dice final : public Random {
 public:
  explicit Dice(SeededRandom random) : random_(std::move(random)) {}

  std::uint64_t next() override { return random_.next(); }
  bool one_in(std::uint64_t n) { return below(n) == 0; }
  /// Both bounds are included.
  int between(int low, int high) { return low + static_cast<int>(below(high - low + 1)); }
  Duration between(Duration low, Duration high) {
    return low + Duration(below((high - low).count() + 1));
  }
  template <class T>
  T one_of(std::initializer_list<T> choices) {
    return std::data(choices)[below(choices.size())];
  }
  /// `choices` must not be empty.
  template <class Container>
  auto pick(const Container& choices) {
    return choices[below(choices.size())];
  }

 private:
  SeededRandom random_;
};

}  // namespace truss::simulator
