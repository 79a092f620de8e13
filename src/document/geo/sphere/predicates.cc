#include "document/geo/sphere/predicates.h"

#include <algorithm>
#include <array>

namespace terrane::geo {

namespace {

// A sum of up to six products without rounding: as doubles whose bits do not overlap, the smallest first.
class ExactSum {
 public:
  void AddProduct(double a, double b, double c) {
    for (const double half : ProductOf(a, b)) {
      for (const double quarter : ProductOf(half, c)) Add(quarter);
    }
  }

  int sign() const { return count_ == 0 ? 0 : parts_[count_ - 1] > 0 ? 1 : -1; }

 private:
  // std::fma rounds once, with or without an instruction for it.
  static std::array<double, 2> ProductOf(double a, double b) { return {a * b, std::fma(a, b, -(a * b))}; }

  void Add(double carry) {
    if (carry == 0) return;
    size_t kept = 0;
    for (size_t i = 0; i < count_; ++i) {
      const double sum = carry + parts_[i], taken = sum - carry;
      const double lost = (carry - (sum - taken)) + (parts_[i] - taken);
      if (lost != 0) parts_[kept++] = lost;
      carry = sum;
    }
    if (carry != 0) parts_[kept++] = carry;
    count_ = kept;
  }

  std::array<double, 24> parts_{};
  size_t count_ = 0;
};

int SignOfDeterminant(const Point& a, const Point& b, const Point& c) {
  ExactSum sum;
  sum.AddProduct(a.x, b.y, c.z);
  sum.AddProduct(a.y, b.z, c.x);
  sum.AddProduct(a.z, b.x, c.y);
  sum.AddProduct(-a.x, b.z, c.y);
  sum.AddProduct(-a.y, b.x, c.z);
  sum.AddProduct(-a.z, b.y, c.x);
  return sum.sign();
}

// A smaller point is nudged infinitely farther than a greater one; along z the most, and along x the least. The determinant
// is linear in each point, so it falls into 64 terms, and the largest one that is not 0 decides.
int NudgedTurn(const Point& a, const Point& b, const Point& c) {
  if (b < a) return -NudgedTurn(b, a, c);
  if (c < b) return -NudgedTurn(a, c, b);
  const auto row = [](const Point& point, int choice) {
    return std::array{point, Point{0, 0, 1}, Point{0, 1, 0}, Point{1, 0, 0}}[choice % 4];
  };
  int sign = 0;
  for (int term = 0; sign == 0; ++term) sign = SignOfDeterminant(row(a, term), row(b, term / 4), row(c, term / 16));
  return sign;
}

double SumOfMagnitudes(const Point& point) {
  return std::abs(point.x) + std::abs(point.y) + std::abs(point.z);
}

}  // namespace

int Turn(const Point& a, const Point& b, const Point& c) {
  const Point to_a = a - c, to_b = b - c;
  const double determinant = to_a.Cross(to_b).Dot(c);
  // Each product is rounded at most seven times, by half an epsilon, and `c` has about the length 1.
  const double error = 4 * kEpsilon * SumOfMagnitudes(to_a) * SumOfMagnitudes(to_b);
  if (std::abs(determinant) > error) return determinant > 0 ? 1 : -1;
  return a == b || b == c || c == a ? 0 : NudgedTurn(a, b, c);
}

bool EdgesCross(const Edge& a, const Edge& b) {
  const int side = Turn(a.from, a.to, b.to);
  return side != 0 && Turn(a.from, a.to, b.from) == -side && Turn(b.from, b.to, a.from) == side &&
         Turn(b.from, b.to, a.to) == -side;
}

bool AreInOrderAround(const Point& center, const Point& first, const Point& second, const Point& third) {
  // Three angles make a full turn, so at most one of them is more than a half.
  return Turn(first, second, center) + Turn(second, third, center) + Turn(third, first, center) > 0;
}

}  // namespace terrane::geo
