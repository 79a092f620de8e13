"""A shop with embedded lines and chains of cascades, and writers who change it in every way."""
import contextlib
import random
import threading
from collections.abc import Iterator
from typing import Any

import pymysql
from cutover_case import CutoverCase

BOTH = "ON DELETE CASCADE ON UPDATE CASCADE"
MAPPING: dict[str, Any] = {"customers": {}, "products": {}, "notes": {},
                           "orders": {"embed": {"lines": {"table": "order_lines", "by": "order_id"}}}}
PRODUCTS = 2000


def create(case: CutoverCase, orders: int) -> None:
    case.sql("CREATE TABLE customers (id INT PRIMARY KEY, mail VARCHAR(40) UNIQUE)",
             "CREATE TABLE products (id INT PRIMARY KEY)",
             f"CREATE TABLE orders (id INT PRIMARY KEY, customer INT, v INT, FOREIGN KEY (customer) REFERENCES customers (id) {BOTH})",
             "CREATE TABLE order_lines (id INT AUTO_INCREMENT PRIMARY KEY, order_id INT, product INT, n INT, "
             f"FOREIGN KEY (order_id) REFERENCES orders (id) {BOTH}, "
             "FOREIGN KEY (product) REFERENCES products (id) ON DELETE SET NULL ON UPDATE CASCADE)",
             "CREATE TABLE notes (id INT AUTO_INCREMENT PRIMARY KEY, order_id INT, t INT, "
             f"FOREIGN KEY (order_id) REFERENCES orders (id) {BOTH})",
             f"INSERT INTO customers SELECT seq, CONCAT('c', seq) FROM {case.numbers(orders // 4)}",
             f"INSERT INTO products SELECT seq FROM {case.numbers(PRODUCTS)}",
             f"INSERT INTO orders SELECT seq, 1 + seq % {orders // 4}, 0 FROM {case.numbers(orders)}",
             "INSERT INTO order_lines (order_id, product, n) "
             f"SELECT (seq + 1) DIV 2, IF(seq % 100 < 10, 1 + seq DIV 10 % {PRODUCTS}, NULL), 1 FROM {case.numbers(2 * orders)}",
             f"INSERT INTO notes (order_id, t) SELECT 2 * seq, 0 FROM {case.numbers(orders // 2)}")


def assert_equal(case: CutoverCase) -> None:
    for table in ("customers", "products", "notes"):
        case.assert_equal_table(table)
    orders = {key: order | {"lines": []} for key, order in case.rows_of("orders").items()}
    for line in case.sql("SELECT * FROM order_lines ORDER BY id"):
        if (order := line.pop("order_id")) in orders:
            orders[order]["lines"].append({name: value for name, value in line.items() if value is not None})
    case.assert_documents("orders", orders)


def transaction(dice: random.Random, orders: int) -> list[str]:
    a, b = (dice.randint(1, orders * 11 // 10) for _ in range(2))
    c, d = (dice.randint(1, orders * 11 // 40) for _ in range(2))
    p, q = (dice.randint(1, PRODUCTS * 11 // 10) for _ in range(2))
    new_order = [f"INSERT IGNORE INTO customers VALUES ({c}, NULL)", f"INSERT INTO orders VALUES ({a}, {c}, 1)",
                 f"INSERT INTO order_lines (order_id, n) VALUES ({a}, 5), ({a}, 6)", f"INSERT INTO notes (order_id, t) VALUES ({a}, 5)"]
    return dice.choice([
        new_order, new_order, new_order, new_order + ["ROLLBACK"],
        [f"UPDATE orders SET v = v + 1 WHERE id = {a}"],
        [f"UPDATE orders SET customer = {c} WHERE id = {a}", f"DELETE FROM customers WHERE id = {c}"],
        [f"UPDATE orders SET id = {b} WHERE id = {a}"],
        [f"REPLACE INTO orders VALUES ({a}, {c}, 9)"],
        [f"DELETE FROM orders WHERE id = {a}"],
        [f"UPDATE order_lines SET n = n + 1, product = {p} WHERE order_id = {a}"],
        [f"UPDATE order_lines SET order_id = {b} WHERE order_id = {a} LIMIT 1"],
        [f"DELETE FROM order_lines WHERE order_id = {a} LIMIT 1"],
        [f"UPDATE notes SET t = t + 1 WHERE order_id = {a}"],
        [f"UPDATE customers SET id = {d} WHERE id = {c}"],
        [f"DELETE FROM products WHERE id = {p}", f"INSERT IGNORE INTO products VALUES ({q})"],
        [f"UPDATE products SET id = {q} WHERE id = {p}"],
        [f"SET @c = (SELECT mail FROM customers WHERE id = {c}), @d = (SELECT mail FROM customers WHERE id = {d})",
         f"UPDATE customers SET mail = NULL WHERE id = {c}", f"UPDATE customers SET mail = @c WHERE id = {d}",
         f"UPDATE customers SET mail = @d WHERE id = {c}"],
    ])


@contextlib.contextmanager
def writers(case: CutoverCase, orders: int) -> Iterator[list[int]]:
    """Yields the commits of each writer."""
    ended = threading.Event()
    commits = [0, 0, 0]

    def write(number: int) -> None:
        dice = random.Random()
        with case.mysql.connect(case.name) as connection:
            while not ended.wait(0.01):
                try:
                    for statement in ["BEGIN", *transaction(dice, orders), "COMMIT"]:
                        connection.query(statement)
                    commits[number] += 1
                except (pymysql.IntegrityError, pymysql.OperationalError):  # a duplicate, no parent, or a deadlock
                    connection.rollback()

    threads = [threading.Thread(target=write, args=(number,)) for number in range(len(commits))]
    for thread in threads:
        thread.start()
    try:
        yield commits
    finally:
        ended.set()
        for thread in threads:
            thread.join()
