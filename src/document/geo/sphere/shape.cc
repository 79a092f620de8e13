#include "document/geo/sphere/shape.h"

#include <algorithm>

#include "document/geo/sphere/cube.h"
#include "document/geo/sphere/predicates.h"

namespace terrane::geo {

namespace {

// A node also has the edges that come this near. An edge touches a square if it comes that near.
constexpr double kNodeMargin = 2 * (kProjectionError + 2.25 * kEpsilon);
constexpr double kTouchMargin = kProjectionError + 3 * M_SQRT2 * kEpsilon;

// A node knows whether this point is inside. It is off the center, where round coordinates would need exact arithmetic.
Point AnchorOf(const Square& square) {
  return AboveSphere(FromFace(square.face(), square.PlaceAt({0.4371, 0.5813})));
}

// Someone walks from the anchor to the start of `goal`, and there around to its two sides. This flips each side for which
// they step over `border`.
void StepOver(const Edge& border, const Point& anchor, const Edge& goal, Shape::Sides* sides) {
  bool flips_both = false;
  if (!border.HasEnd(goal.from)) {
    flips_both = EdgesCross({anchor, goal.from}, border);
  } else if (border.HasEnd(goal.to)) {
    sides->left = !sides->left;
  } else {
    flips_both = AreInOrderAround(goal.from, anchor, border.from == goal.from ? border.to : border.from, goal.to);
  }
  if (flips_both) *sides = {!sides->left, !sides->right};
}

constexpr int kAnyFace = -1;

// The face that has the edge, if it stays clear of the borders.
int OnlyFaceOf(const Edge& edge) {
  const int face = FaceOf(edge.from);
  const Box inner = Box{{-1, -1}, {1, 1}}.Widened(-kNodeMargin);
  const std::optional<Pair> from = PointOnFace(face, edge.from), to = PointOnFace(face, edge.to);
  return from && to && inner.Has(*from) && inner.Has(*to) ? face : kAnyFace;
}

// The other coordinate of the segment where that of `axis` is `at`.
double OtherCoordinate(Segment segment, int axis, double at) {
  auto& [near, far] = segment;
  if (std::abs(near[axis] - at) > std::abs(far[axis] - at)) std::swap(near, far);
  return near[1 - axis] + (far - near)[1 - axis] * (at - near[axis]) / (far - near)[axis];
}

}  // namespace

// Builds the tree of each face. The stored cells of a polygon depend on where it divides nodes.
class Shape::TreeBuilder {
 public:
  explicit TreeBuilder(const Shape& shape) : shape_(shape), only_faces_(shape.edges_.size()) {
    std::ranges::transform(shape.edges_, only_faces_.begin(), OnlyFaceOf);
  }

  Face Build(int number) {
    projected_.clear();
    Box all;
    std::vector<Piece> pieces;
    for (uint32_t i = 0; i < shape_.edges_.size(); ++i) {
      if (only_faces_[i] != number && only_faces_[i] != kAnyFace) continue;
      const std::optional<Segment> segment = EdgeOnFace(number, shape_.edges_[i], kNodeMargin);
      if (!segment) continue;
      pieces.push_back({projected_.size(), Box::Around(segment->from, segment->to)});
      projected_.push_back({*segment, i, LevelOfLength(shape_.edges_[i])});
      all = all.With(segment->from).With(segment->to);
    }
    const Square whole(number);
    const Square root =
        pieces.empty() ? whole : Square::SmallestAround(number, all.Widened(kNodeMargin + 1.5 * kEpsilon));
    Face face{Node{root, HasAnchor(root)}};
    face.rest_is_inside = root.level() > 0 && HasAnchor(whole.Child(3 - whole.NumberOfChildWith(root)));
    Fill(&face.root, pieces);
    return face;
  }

 private:
  struct Projected {
    Segment segment;
    uint32_t edge;
    int level;
  };
  // What lies in a node of a projected edge.
  struct Piece {
    size_t projected;
    Box box;
  };

  // The first level whose squares are, on average, not wider than the edge is long.
  static int LevelOfLength(const Edge& edge) {
    constexpr double kMeanWidthAtLevel0 = 1.459213746386106062;
    return std::min(-std::ilogb((edge.from - edge.to).Length() / kMeanWidthAtLevel0), kLeafLevel);
  }

  // Whether an odd number of the first ring and the holes are around the anchor. It looks at all edges.
  bool HasAnchor(const Square& square) const {
    if (!shape_.is_polygon_) return false;
    const Point anchor = AnchorOf(square);
    Sides sides{true, true};
    for (size_t i = 0; i < shape_.path_count(); ++i) {
      const std::span<const Edge> ring = shape_.path(i);
      for (const Edge& border : ring) StepOver(border, anchor, ring.front(), &sides);
    }
    return sides.left;
  }

  bool NodeHas(const Node& node, const Point& point) const {
    return shape_.InsideBeside(node, {point, point.Aside()}).left;
  }

  // Dividing copies long edges to several children. So only a good share of short ones is a reason for it.
  bool IsCrowded(const Node& node, const std::vector<Piece>& pieces) const {
    constexpr size_t kFewEdges = 10, kShare = 5;
    const size_t short_ones = std::ranges::count_if(
        pieces, [&](const Piece& piece) { return projected_[piece.projected].level > node.square.level(); });
    if (short_ones <= kFewEdges || short_ones * kShare <= pieces.size()) return false;
    // The inside counts as one more long edge.
    return short_ones * kShare > pieces.size() + 1 || !NodeHas(node, node.square.FirstCorner());
  }

  // Keeps what is above or below `middle`. Returns whether there is any.
  //
  // Adapted from S2 (see NOTICE). Stored indexes depend on its exact arithmetic: the last bit decides whether a node has an
  // edge that passes its corner closely, and the cells of a polygon follow from its nodes.
  bool Cut(Piece* piece, int axis, double middle, bool keeps_higher) const {
    Box& box = piece->box;
    const double limit = keeps_higher ? middle - kNodeMargin : middle + kNodeMargin;
    if (box.high[axis] <= limit && (keeps_higher || box.low[axis] < limit)) return !keeps_higher;
    if (box.low[axis] >= limit) return keeps_higher;
    const Segment& segment = projected_[piece->projected].segment;
    const bool rises = (segment.from.x > segment.to.x) == (segment.from.y > segment.to.y);
    const double other = std::clamp(OtherCoordinate(segment, axis, limit), box.low[1 - axis], box.high[1 - axis]);
    (keeps_higher ? box.low : box.high)[axis] = limit;
    (keeps_higher == rises ? box.low : box.high)[1 - axis] = other;
    return true;
  }

  void Fill(Node* node, const std::vector<Piece>& pieces) const {
    node->edges.reserve(pieces.size());
    for (const Piece& piece : pieces) node->edges.push_back(projected_[piece.projected].edge);
    if (!IsCrowded(*node, pieces)) return;
    const Pair middle = node->square.PlaceAt({0.5, 0.5});
    node->children.reserve(4);
    std::vector<Piece> within;
    for (int number = 0; number < 4; ++number) {
      const Square square = node->square.Child(number);
      within.clear();
      for (Piece piece : pieces) {
        if (Cut(&piece, 0, middle.x, square.IsInHigherHalf(0)) && Cut(&piece, 1, middle.y, square.IsInHigherHalf(1)))
          within.push_back(piece);
      }
      node->children.push_back({square, NodeHas(*node, AnchorOf(square))});
      Fill(&node->children.back(), within);
    }
    node->edges = std::vector<uint32_t>();
  }

  const Shape& shape_;
  std::vector<int> only_faces_;
  std::vector<Projected> projected_;  // onto the face that is being built
};

Shape::Shape(std::span<const Path> paths, bool is_polygon) : is_polygon_(is_polygon) {
  edges_.reserve(paths.front().size());
  for (const Path& vertices : paths) {
    for (size_t i = 1; i < vertices.size(); ++i) edges_.push_back({vertices[i - 1], vertices[i]});
    path_starts_.push_back(edges_.size());
  }
  TreeBuilder builder(*this);
  for (int face = 0; face < kFaces; ++face) faces_[face] = builder.Build(face);
}

const Shape::Node* Shape::NodeWith(const Square& square) const {
  const Node* node = &faces_[square.face()].root;
  if (!node->square.Has(square)) return nullptr;
  while (!node->children.empty() && node->square.level() < square.level())
    node = &node->children[node->square.NumberOfChildWith(square)];
  return node;
}

Shape::Sides Shape::InsideBeside(const Node& node, const Edge& edge) const {
  Sides sides{node.is_inside, node.is_inside};
  if (!is_polygon_ || node.edges.empty()) return sides;
  const Point anchor = AnchorOf(node.square);
  for (const uint32_t border : node.edges) StepOver(edges_[border], anchor, edge, &sides);
  return sides;
}

Shape::Sides Shape::InsideBeside(const Edge& edge) const {
  const Square leaf = Square::LeafOf(edge.from);
  if (const Node* node = NodeWith(leaf)) return InsideBeside(*node, edge);
  return {faces_[leaf.face()].rest_is_inside, faces_[leaf.face()].rest_is_inside};
}

Overlap Shape::OverlapWith(const Square& square) const {
  const Node* node = NodeWith(square);
  if (node == nullptr) {
    const Face& face = faces_[square.face()];
    if (square.Has(face.root.square)) return Overlap::kSome;
    return face.rest_is_inside ? Overlap::kAll : Overlap::kNone;
  }
  if (!node->has_edges()) return node->is_inside ? Overlap::kAll : Overlap::kNone;
  if (node->square.level() == square.level()) return Overlap::kSome;
  const Box box = square.Bounds().Widened(kTouchMargin);
  for (const uint32_t edge : node->edges) {
    const std::optional<Segment> segment = EdgeOnFace(square.face(), edges_[edge], kTouchMargin);
    if (segment && segment->Meets(box)) return Overlap::kSome;
  }
  const Point center = square.PointAt({0.5, 0.5});
  return InsideBeside(*node, {center, center.Aside()}).left ? Overlap::kAll : Overlap::kNone;
}

bool Shape::AnyEdgeBelow(const Node& node, absl::FunctionRef<bool(const Square&)> enters, EdgeTest test) const {
  if (!node.has_edges() || !enters(node.square)) return false;
  return std::ranges::any_of(node.edges, [&](uint32_t edge) { return test(edges_[edge]); }) ||
         std::ranges::any_of(node.children, [&](const Node& child) { return AnyEdgeBelow(child, enters, test); });
}

bool Shape::AnyEdgeNear(const Square& square, EdgeTest test) const {
  const auto enters = [&](const Square& other) { return other.Has(square) || square.Has(other); };
  return AnyEdgeBelow(faces_[square.face()].root, enters, test);
}

bool Shape::AnyEdgeNear(const Edge& edge, EdgeTest test) const {
  return std::ranges::any_of(faces_, [&](const Face& face) {
    if (!face.root.has_edges()) return false;
    const std::optional<Segment> segment = EdgeOnFace(face.root.square.face(), edge, kNodeMargin);
    const auto enters = [&](const Square& square) { return segment->Meets(square.Bounds().Widened(kNodeMargin)); };
    return segment && AnyEdgeBelow(face.root, enters, test);
  });
}

std::vector<Square> Shape::RoughCovering() const {
  std::vector<Square> squares;
  const auto add_tightly = [&](const Node* node) {
    while (std::ranges::count_if(node->children, &Node::is_occupied) == 1)
      node = &*std::ranges::find_if(node->children, &Node::is_occupied);
    if (node->is_occupied()) squares.push_back(node->square);
  };
  for (const Face& face : faces_) {
    if (face.rest_is_inside) {
      squares.emplace_back(face.root.square.face());
    } else {
      add_tightly(&face.root);
    }
  }
  if (const Node* only = squares.size() == 1 ? NodeWith(squares[0]) : nullptr; only && !only->children.empty()) {
    squares.clear();
    for (const Node& child : only->children) add_tightly(&child);
  }
  return squares;
}

}  // namespace terrane::geo
