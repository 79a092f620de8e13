// Orders of a shop, with the fields, distributions and indexes of mongodb/shop_orders.py.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace terrane::bench {

// Depends only on its arguments. `count` is the number of all orders, of which each customer has ten. Thread-safe.
std::string ShopOrder(int64_t number, int64_t count);

// As JSON.
std::vector<std::string> ShopIndexKeys();

}  // namespace terrane::bench
