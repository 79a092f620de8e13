#include "tools/relational/statements.h"

#include <gtest/gtest.h>

namespace terrane::relational {
namespace {

bool ChangesOrders(std::string_view database, std::string_view sql) {
  return JudgeStatement(database, sql).MayChange({"shop", "orders"});
}

TEST(StatementsTest, NoticesStatementsThatChangeATable) {
  for (const char* const sql :
       {"ALTER TABLE orders ADD x INT", "alter table `orders` add index (a, b), drop c",
        "ALTER IGNORE TABLE orders ADD UNIQUE (a)", "ALTER TABLE other EXCHANGE PARTITION p WITH TABLE orders",
        "ALTER TABLE orders DROP PARTITION p", "rename /* gh-ost */ table `shop`.`orders` to `shop`.`_del`",
        "TRUNCATE Orders", "/*!40000 DROP TABLE orders */", "CREATE OR REPLACE TABLE orders (a INT)",
        "DROP DATABASE shop", "UPDATE a_view SET a = 1", "SELECT shop.a_function()"})
    EXPECT_TRUE(ChangesOrders("shop", sql)) << sql;
  EXPECT_TRUE(ChangesOrders("", "DELETE FROM shop.orders"));
  EXPECT_TRUE(ChangesOrders("", "DROP DATABASE IF EXISTS shop"));
}

TEST(StatementsTest, PassesOverStatementsThatChangeNoRow) {
  for (const char* const sql :
       {"BEGIN", "", "ALTER TABLE shop.orders ADD INDEX (a, b), ALGORITHM=INPLACE", "CREATE INDEX i ON orders (a)",
        "CREATE DEFINER=`a`@`b` TRIGGER t BEFORE INSERT ON orders FOR EACH ROW DELETE FROM orders",
        "GRANT ALL ON orders TO a", "CREATE TABLE copy LIKE orders", "ALTER TABLE other COMMENT 'orders' -- orders",
        "TRUNCATE blog.orders"})
    EXPECT_FALSE(ChangesOrders("shop", sql)) << sql;
  EXPECT_FALSE(ChangesOrders("blog", "DELETE FROM orders"));
}

TEST(StatementsTest, ReadsForeignKeysAndTheirActions) {
  Table table{{"shop", "t"}};
  ReadDefinition(
      "CREATE TABLE `t` (`a` int COMMENT 'FOREIGN KEY (`x`)', "
      "CONSTRAINT `c` FOREIGN KEY (`a`, `b``c`) REFERENCES `other`.`p` (`x`, `y`) ON DELETE NO ACTION ON UPDATE SET "
      "NULL, "
      "CONSTRAINT `d` FOREIGN KEY (`a`) REFERENCES `q` (`x`))",
      &table);
  ASSERT_EQ(table.foreign_keys.size(), 2);
  const ForeignKey& first = table.foreign_keys[0];
  EXPECT_EQ(first.columns, (std::vector<std::string>{"a", "b`c"}));
  EXPECT_EQ(first.parent.Text(), "other.p");
  EXPECT_FALSE(first.acts_on_delete);
  EXPECT_TRUE(first.acts_on_update);
  EXPECT_FALSE(table.foreign_keys[1].Acts());
}

}  // namespace
}  // namespace terrane::relational
