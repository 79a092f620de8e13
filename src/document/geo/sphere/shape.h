// A line or a polygon, with a tree of squares that finds its edges by their place. Pure and immutable.
#pragma once

#include <array>
#include <span>
#include <vector>

#include "absl/functional/function_ref.h"
#include "document/geo/sphere/square.h"

namespace terrane::geo {

// How much of a square a region has. kSome includes what rounding leaves in doubt.
enum class Overlap { kNone, kSome, kAll };

// The vertices of a line or a ring. The last one of a ring repeats the first.
using Path = std::vector<Point>;

class Shape {
 public:
  using EdgeTest = absl::FunctionRef<bool(const Edge&)>;
  // Which sides of an edge are inside. They differ only for an edge of the polygon itself.
  struct Sides {
    bool left = false;
    bool right = false;
  };

  static Shape Line(const Path& path) { return Shape({&path, 1}, /*is_polygon=*/false); }
  // The inside is to the left of each ring. Rings from outside go through MakePolygon.
  static Shape Polygon(std::span<const Path> rings) { return Shape(rings, /*is_polygon=*/true); }

  std::span<const Edge> edges() const { return edges_; }
  size_t path_count() const { return path_starts_.size() - 1; }
  std::span<const Edge> path(size_t number) const {
    return edges().subspan(path_starts_[number], path_starts_[number + 1] - path_starts_[number]);
  }

  // Right after the start of the edge. A line has no inside.
  Sides InsideBeside(const Edge& edge) const;
  // Of polygons that lie around a common vertex, one has it.
  bool HasInside(const Point& point) const { return InsideBeside({point, point.Aside()}).left; }
  Overlap OverlapWith(const Square& square) const;
  // These test at least the edges that touch the argument, some more than once, until one passes.
  bool AnyEdgeNear(const Square& square, EdgeTest test) const;
  bool AnyEdgeNear(const Edge& edge, EdgeTest test) const;
  // Up to six squares that cover the shape.
  std::vector<Square> RoughCovering() const;

 private:
  class TreeBuilder;
  struct Node {
    bool has_edges() const { return !children.empty() || !edges.empty(); }
    bool is_occupied() const { return has_edges() || is_inside; }

    Square square;
    bool is_inside = false;       // its anchor is
    std::vector<Node> children;   // four or none
    std::vector<uint32_t> edges;  // unless it has children
  };
  struct Face {
    Node root;  // just large enough for the edges
    bool rest_is_inside = false;
  };

  Shape(std::span<const Path> paths, bool is_polygon);
  // The smallest node that has the square. Null if none does.
  const Node* NodeWith(const Square& square) const;
  Sides InsideBeside(const Node& node, const Edge& edge) const;
  bool AnyEdgeBelow(const Node& node, absl::FunctionRef<bool(const Square&)> enters, EdgeTest test) const;

  bool is_polygon_;
  std::vector<Edge> edges_;
  std::vector<size_t> path_starts_{0};
  std::array<Face, kFaces> faces_;
};

}  // namespace terrane::geo
