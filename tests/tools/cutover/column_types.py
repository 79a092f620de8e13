"""Every type of column with a value: as SQL, and as the document has it. The mapping's time zone is +02:00."""
import uuid
from datetime import datetime
from typing import Any

from bson import Decimal128, Int64
from cutover_servers import MYSQLD

ID = "123e4567-e89b-12d3-a456-426614170000"

# Types that a key can have, with the `_id` if it is not the field's value.
KEYS: list[tuple[Any, ...]] = [
    ("TINYINT(1)", "1", True, 1),
    ("BIT(1)", "1", True, 1),
    ("TINYINT", "-128", -128),
    ("SMALLINT UNSIGNED", "65535", 65535),
    ("MEDIUMINT", "-8388608", -8388608),
    ("INT", "-5", -5),
    ("INT UNSIGNED", "4294967295", Int64(4294967295)),
    ("BIGINT", "-9223372036854775807", Int64(-9223372036854775807)),
    ("BIGINT UNSIGNED", "18446744073709551615", Decimal128("18446744073709551615")),
    ("BIT(12)", "2049", Int64(2049)),
    ("YEAR", "2155", 2155),
    ("DECIMAL(10,2)", "-0.50", Decimal128("-0.50")),
    ("DECIMAL(30,11)", "1234567890123456789.01234567890", Decimal128("1234567890123456789.01234567890")),
    ("DECIMAL(40,2)", "-" + "9" * 38 + ".10", "-" + "9" * 38 + ".10"),
    ("DATE", "'1000-01-31'", datetime(1000, 1, 31), "1000-01-31"),
    ("DATETIME", "'2024-02-29 01:00:00'", datetime(2024, 2, 28, 23), "2024-02-29 01:00:00"),
    ("DATETIME(6)", "'2024-01-31 12:00:00.123000'", datetime(2024, 1, 31, 10, 0, 0, 123000), "2024-01-31 12:00:00.123000"),
    ("TIMESTAMP(3)", "'2038-01-19 03:14:07.050'", datetime(2038, 1, 19, 3, 14, 7, 50000), "2038-01-19 03:14:07.050"),
    ("TIME", "'838:59:59'", "838:59:59"),
    ("TIME(3)", "'-00:00:00.123'", "-00:00:00.123"),
    ("CHAR(100)", "'it''s \\\\ 😀'", "it's \\ 😀"),
    ("VARCHAR(300)", "'Grüße '", "Grüße "),
    ("VARCHAR(10) CHARSET latin1", "'€ ä'", "€ ä"),
    ("CHAR(10) CHARSET utf16", "'€ ä'", "€ ä"),
    ("VARCHAR(10) CHARSET sjis", "'日本'", "日本"),
    ("ENUM('z', 'it''s', '1')", "'it''s'", "it's"),
    ("BINARY(4)", "x'61000000'", b"a\0\0\0"),
    ("VARBINARY(10)", "x'ff0000'", b"\xff\0\0"),
]
OTHERS: list[tuple[Any, ...]] = [
    ("FLOAT", "16777215", 16777215.0),
    ("FLOAT", "0.1", 0.10000000149011612),
    ("DOUBLE", "0.30000000000000004e0", 0.30000000000000004),
    ("DOUBLE", "-1.7976931348623157e308", -1.7976931348623157e308),
    ("SET('a', 'b', 'c')", "'c,a'", ["a", "c"]),
    ("SET('a', 'b', 'c')", "''", []),
    ("TEXT", "'a\\0b'", "a\0b"),
    ("LONGBLOB", "x'00ff'", b"\0\xff"),
    ("JSON", """'{"a": [1, 2.5, 5000000000, null, "ü"], "$date": 1}'""", {"a": [1, 2.5, Int64(5000000000), None, "ü"], "$date": 1}),
    ("JSON", "'null'", None),
    ("POINT", "ST_GeomFromText('POINT(1.5 2.5)')", {"type": "Point", "coordinates": [1.5, 2.5]}),
]
if MYSQLD:
    OTHERS += [("POINT SRID 4326", "ST_GeomFromText('POINT(1.5 2.5)', 4326)", {"type": "Point", "coordinates": [2.5, 1.5]})]
else:
    KEYS += [("UUID", f"'{ID}'", uuid.UUID(ID))]
    OTHERS += [("INET6", "'2001:db8::1'", "2001:db8::1"), ("INET4", "'192.0.2.1'", "192.0.2.1"), ("TEXT COMPRESSED", "'zip'", "zip")]
ALL = KEYS + OTHERS

CREATE = f"CREATE TABLE things (id INT PRIMARY KEY, {', '.join(f'c{i} {entry[0]} NULL' for i, entry in enumerate(ALL))})"
DOCUMENT = {f"c{i}": entry[2] for i, entry in enumerate(ALL)}


def insert(number: int) -> str:
    return f"INSERT INTO things VALUES ({number}, {', '.join(entry[1] for entry in ALL)})"


def typed(value: Any) -> Any:
    """For comparisons in which 1 is neither True nor a 64-bit number."""
    return {name: typed(field) for name, field in value.items()} if isinstance(value, dict) else (type(value), value)
